/** Amazon's model of S3, read from the schemas of the pinned SDK. */
import * as sdk from '@aws-sdk/client-s3';

const kinds = { list: 1, structure: 3, operation: 9 };
const resolved = (schema) => (typeof schema === 'function' ? resolved(schema()) : schema);

/** A member is its type, or a pair of type and traits. Traits that are only flags are a number. */
const memberOf = (schema) => {
  const [type, traits] = Array.isArray(schema) && schema.length === 2 ? schema : [schema, {}];
  return { type: resolved(type), traits: typeof traits === 'number' ? {} : traits };
};

const samples = { 0: 'x', 1: 1, 2: true, 4: new Date(0), 5: new Date(0), 6: new Date(0), 64: ['x'] };

/**
 * `path` names it in the SDK's values, with dots and without list indexes. `wire` is its name as `operation.ts` writes
 * it, or undefined in the path and for the body itself. `inner` are the members of a structure.
 */
const membersOf = (structure, path = [], xml = undefined) =>
  structure[0] !== kinds.structure
    ? []
    : structure[4].map((name, at) => {
        const { type, traits } = memberOf(resolved(structure[5][at]));
        const item = type[0] === kinds.list ? memberOf(resolved(type[4])) : undefined;
        const wrapped = item && !traits.xmlFlattened ? [item.traits.xmlName ?? 'member'] : [];
        const steps = xml ? [...xml, traits.xmlName ?? name, ...wrapped] : [];
        const inner = membersOf(item?.type ?? type, [...path, name], steps);
        const header = traits.httpPrefixHeaders ? `${traits.httpPrefixHeaders}*` : traits.httpHeader;
        const outside = traits.httpQuery ? `?${traits.httpQuery}` : header?.toLowerCase();
        const fields = Object.fromEntries(inner.map((one) => [one.name, one.sample]));
        const value = (item?.type ?? type)[0] === kinds.structure ? fields : (samples[type] ?? 'x');
        const sample = item || type === 64 ? [value].flat() : value;
        return {
          name,
          path: [...path, name].join('.'),
          wire: xml ? `<${steps.join('/')}>` : outside,
          inner,
          sample,
        };
      });

export const model = new Map(
  Object.values(sdk)
    .filter((schema) => Array.isArray(schema) && schema[0] === kinds.operation)
    .map(([, , name, { http }, input, output]) => [
      name,
      {
        method: http[0],
        uri: http[1],
        inputs: membersOf(resolved(input)),
        outputs: membersOf(resolved(output)),
      },
    ]),
);

/** The members without members. Those that `stop` accepts count as such. */
export const leavesOf = (members, stop = (_member) => false) =>
  members.flatMap((member) =>
    member.inner.length === 0 || stop(member) ? [member] : leavesOf(member.inner, stop),
  );

/** The paths of all that a value has. */
export const pathsIn = (value, path = '') => {
  if (Array.isArray(value)) return [path, ...value.flatMap((item) => pathsIn(item, path))];
  if (value?.constructor !== Object) return value === undefined ? [] : [path];
  return [
    path,
    ...Object.entries(value).flatMap(([name, one]) => pathsIn(one, path ? `${path}.${name}` : name)),
  ];
};
