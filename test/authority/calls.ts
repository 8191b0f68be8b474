/** What the agent serves, as requests that still have `$name` in place of each resource. */
import { serverActionNames } from '../../agent/compute/api/serve-action.ts';
import { operations } from '../../agent/object/s3/operations.ts';
import { volumeActions } from '../../agent/volume/api/volume-actions.ts';
import { computeRoutes } from '../../proto/rest/compute.ts';
import { apiPrefix, prefixesOf } from '../../proto/rest/route.ts';
import { resourceAfter } from './resources.ts';

const actionsOf = { actOnServer: serverActionNames(), actOnVolume: Object.keys(volumeActions) };
const s3Values = { 'list-type': '2', partNumber: '1', uploadId: '$upload' };
const s3Paths = { account: '/', bucket: '/:bucket', object: '/:bucket/*' };

const s3Call = ({ method, target }, name) => ({
  api: 's3',
  name: `${method}:${target}${name && `?${name}`}`,
  method,
  path: `s3:${s3Paths[target]}`,
  subresource: name && `${name}=${s3Values[name] ?? ''}`,
});
// A copy has the route of an upload.
const s3Calls = Object.values(operations)
  .filter(({ inputs }) => !inputs.has('x-amz-copy-source'))
  .flatMap((one) => [
    s3Call(one, one.subresource),
    ...(one.subresource === '' && one.inputs.has('?partNumber') ? [s3Call(one, 'partNumber')] : []),
  ]);

/** By `api name`. A call has several forms if it is served at several paths. */
export const callsOf = (served) =>
  Map.groupBy(
    [
      ...served.flatMap((route) => {
        if (!apiPrefix[route.api]) return { ...route, name: route.path, method: 'GET' };
        const names = actionsOf[route.name]?.map((action) => `${route.name}:${action}`) ?? [route.name];
        const body = route.api === 'compute' ? computeRoutes[route.name].body : route.body;
        return names.flatMap((name) =>
          prefixesOf(route.api).map((prefix) => ({ ...route, name, body, path: prefix + route.path })),
        );
      }),
      ...s3Calls,
    ],
    ({ api, name }) => `${api} ${name}`,
  );

/** The least that a schema takes. */
const sampleOf = (schema) => {
  const [choice] = schema.anyOf ?? [];
  if (choice) return sampleOf(choice);
  if (schema.enum || 'const' in schema) return schema.const ?? schema.enum[0];
  if (schema.type === 'array')
    return Array.from({ length: schema.minItems ?? 0 }, () => sampleOf(schema.items));
  if (schema.type !== 'object')
    return (
      { string: schema.format === 'uri' ? 'http://x' : 'x', integer: 1, number: 1, boolean: false }[
        schema.type
      ] ?? null
    );
  const properties = schema.properties ?? {};
  const names = schema.required?.length
    ? schema.required
    : Object.keys(properties).slice(0, schema.minProperties ?? 0);
  return Object.fromEntries(names.map((name) => [name, sampleOf(properties[name])]));
};

/** `@project` is the caller's own project, which Compute and Block Storage also take after the version. */
const segmentOf = (api, after) => (segment, index, all) => {
  const isObjects = api === 'object' || api === 's3';
  if (segment === '*') return isObjects ? '$object' : 'mark';
  if (!segment.startsWith(':')) return segment;
  if (segment === ':urlProject' || (api === 'volume' && segment === ':project')) return '@project';
  if (segment === ':account') return `AUTH_$${after.v1 ?? 'project'}`;
  const resource = isObjects ? (after.bucket ?? 'bucket') : { ...resourceAfter, ...after }[all[index - 1]];
  return resource ? `$${resource}` : 'mark';
};

export const requestOf = (call, row) => {
  const path = call.path
    .split('/')
    .map(segmentOf(call.api, row.after ?? {}))
    .join('/');
  const query = [call.subresource, row.query].filter(Boolean).join('&');
  const minor = row.version ?? call.until;
  return {
    needs: row.needs,
    method: call.method,
    path: query ? `${path}?${query}` : path,
    body: row.body ?? (call.body && sampleOf(call.body)),
    headers: { ...(minor && { 'openstack-api-version': `compute 2.${minor}` }), ...row.headers },
  };
};
