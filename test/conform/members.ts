/**
 * Finds the members that a fake lacks. Tests are not type-checked, and `tsc` would name only a fake's first mismatch, so this
 * asks the compiler about each object that stands for one of the agent's types, and about all that it holds and returns.
 * Plain data, which has no function, may be incomplete.
 */
import { relative } from 'node:path';
import { SyntaxKind } from 'typescript/ast';
import { API, SignatureKind, SymbolFlags, TypeFlags } from 'typescript/sync';

/** One that is spread is only a part, and is checked with the whole. */
const objectsIn = (node, found = []) => {
  if (node.kind === SyntaxKind.ObjectLiteralExpression) found.push(node);
  if (node.kind !== SyntaxKind.SpreadAssignment) node.forEachChild((child) => void objectsIn(child, found));
  return found;
};

/** As `file: path.of.the.member`, for the files that the configuration includes. */
export const missingMembers = (configFile: string): string[] => {
  const api = new API({ cwd: process.cwd() });
  using _ = { [Symbol.dispose]: () => api.close() };
  const { checker, program } = api.createSnapshot({ openProjects: [configFile] }).getProjects()[0];

  const isPromise = (type) => ['Promise', 'PromiseLike'].includes(type.getSymbol()?.name);
  /** Of `T`, `T | undefined` and `Promise<T>`. Undefined unless that is one kind of object. */
  const objectOf = (type) => {
    const kinds = (type?.isUnionType() ? type.getTypes() : [type])
      .filter((each) => each?.flags & (TypeFlags.Object | TypeFlags.Intersection))
      .map((each) => (isPromise(each) ? objectOf(checker.getTypeArguments(each)[0]) : each));
    return new Set(kinds).size === 1 ? kinds[0] : undefined;
  };
  const resultOf = (type) => {
    const [signature] = checker.getSignaturesOfType(type, SignatureKind.Call);
    return signature && checker.getReturnTypeOfSignature(signature);
  };
  const isFunction = (member) => Boolean(resultOf(checker.getTypeOfSymbol(member)));
  const isOurs = ({ declarations }) => declarations[0]?.path.includes('/node_modules/') === false;

  const compared = new Set();
  const lackOf = (fakeType, realType, path) => {
    const [fake, real] = [objectOf(fakeType), objectOf(realType)];
    if (!fake || !real || fake === real || compared.has(`${fake.id} ${real.id}`)) return [];
    compared.add(`${fake.id} ${real.id}`);
    const members = checker.getPropertiesOfType(real).filter(isOurs);
    const own = new Map(checker.getPropertiesOfType(fake).map((member) => [member.name, member]));
    const isNeeded = ({ flags }) => !(flags & SymbolFlags.Optional) && members.some(isFunction);
    return [
      ...lackOf(resultOf(fake), resultOf(real), `${path}()`),
      ...members.flatMap((member) => {
        const at = `${path}.${member.name}`;
        if (!own.has(member.name)) return isNeeded(member) ? [at] : [];
        return lackOf(...checker.getTypeOfSymbol([own.get(member.name), member]), at);
      }),
    ];
  };

  return program.getRootFileNames().flatMap((file) =>
    objectsIn(program.getSourceFile(file)).flatMap((object) => {
      const real = objectOf(checker.getContextualType(object));
      if (!real) return [];
      const name = (real.getAliasSymbol() ?? real.getSymbol())?.name;
      return lackOf(checker.getTypeAtLocation(object), real, `${relative('.', file)}: ${name}`);
    }),
  );
};
