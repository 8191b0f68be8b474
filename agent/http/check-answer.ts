/** Checks each successful answer against its route's schema. Only the test runner switches this on. */
import type { TSchema } from 'typebox';
import { ShoalError } from '../../proto/error.ts';
import type { ApiName, Route } from '../../proto/rest/route.ts';
import type { ApiAnswer, Handler } from './port.ts';
import { compileCheck } from './validate.ts';

const isOn = Symbol.for('shoal.checkAnswers') in globalThis;

/** Their answers may have no field that the schema lacks. Keystone's and Glance's also hold what users stored. */
const closedApis: readonly ApiName[] = ['compute', 'volume', 'network', 'loadBalancer'];

const closedSchemas = new WeakMap<TSchema, TSchema>();

const closed = (schema: TSchema): TSchema => {
  const result: TSchema =
    closedSchemas.get(schema) ??
    JSON.parse(JSON.stringify(schema), (_key, node) =>
      node?.type === 'object' && node.properties ? { additionalProperties: false, ...node } : node,
    );
  closedSchemas.set(schema, result);
  return result;
};

/** Undefined unless the body is JSON. */
const jsonOf = ({ body, headers = {} }: ApiAnswer): unknown => {
  if (body === undefined || Symbol.asyncIterator in Object(body)) return undefined;
  if (typeof body !== 'string' && !(body instanceof Uint8Array)) return JSON.parse(JSON.stringify(body));
  const isJson = Object.entries(headers).some((header) =>
    /^content-type,application\/json/i.test(header.join()),
  );
  return isJson && body.length > 0 ? JSON.parse(Buffer.from(body).toString()) : undefined;
};

/** A wrong answer becomes a 500 that names the field. In production this returns `handler` itself. */
export const checkingAnswers = <R extends Route>(route: R, handler: Handler<R>): Handler<R> => {
  const { api, name, answer: single, bulk } = route;
  if (!isOn || !single) return handler;
  let check: ReturnType<typeof compileCheck> | undefined;
  return async (request) => {
    const answer = await handler(request);
    const isPartial = (api === 'network' || api === 'loadBalancer') && request.query.has('fields');
    const json = isPartial || (answer.status ?? route.status) >= 400 ? undefined : jsonOf(answer);
    if (json === undefined) return answer;
    try {
      const schema = bulk ? { anyOf: [single, bulk.answer] } : single;
      check ??= compileCheck(
        closedApis.includes(api) ? closed(schema) : schema,
        `the answer of ${api}.${name}`,
      );
      check(json);
    } catch (cause) {
      throw new ShoalError(
        'INTERNAL',
        `The schema in proto/rest is wrong, or the view. ${(cause as Error).message}`,
      );
    }
    return answer;
  };
};
