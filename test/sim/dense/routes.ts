/** The calls that change something, by the titles of the permission test, and how one is sent. */
import { hash } from 'node:crypto';
import { allRoutes, socketRoutes } from '../../../proto/rest/catalog.ts';
import { callsOf } from '../../authority/calls.ts';
import { signed } from '../../authority/signed.ts';
import { epochMs } from '../node.ts';
import type { Answer } from '../whole/http.ts';

const s3Port = 9701;
/** They change something although they are sent with GET. */
const changingReads = [
  'network allocateTopology',
  'volume associateQos',
  'volume disassociateQos',
  'volume disassociateAllQos',
];

/** A call has several forms if it is served at several paths. */
export const changingCalls = new Map(
  [...callsOf(allRoutes)].filter(
    ([title, [{ method }]]) => !/GET|HEAD|OPTIONS/.test(method) || changingReads.includes(title),
  ),
);

/** The time that the hosts show. */
export const clockOf = ({ world, clockJumpMs = 0 }): number => epochMs + world.nowMs() + clockJumpMs;

/** Unsigned if the caller has no key. */
export const callS3 = (
  { cloud, random, box = random.pick(cloud.site.boxes.filter(({ ports }) => ports[s3Port])) },
  { key },
  method: string,
  path: string,
  body?: string,
  more = {},
): Promise<Answer> => {
  const url = new URL(`http://${box.address}:${s3Port}${path}`);
  const headers = { ...(body && { 'content-md5': hash('md5', body, 'base64') }), ...more };
  const sign = key ? signed(key, method, url, body ?? '', clockOf(cloud)) : (same) => same;
  return cloud.site.send(box, s3Port, method, path, body, sign(headers));
};

/** `ids` take the places of the path's parameters. */
export const send = (
  turn,
  caller,
  ids: string[],
  { body, query, headers, version, box },
): Promise<Answer> => {
  const { cloud, random, title } = turn;
  const call = random.pick(changingCalls.get(title));
  const left = [...ids];
  const subresource = call.subresource?.includes('$') ? undefined : call.subresource;
  const search = [subresource, query].filter(Boolean).join('&');
  const path =
    call.path.replace(/^s3:/, '').replace(/:\w+|\*/g, () => left.shift()) + (search && `?${search}`);
  if (call.api === 's3') return callS3(turn, caller, call.method, path, body, headers);
  if (socketRoutes.some(({ name }) => title === `cluster ${name}`))
    return cloud.site.operate(call.method, path.replace('/cluster/v1', ''), body, { box });
  const minor = version ?? call.until;
  return cloud.site.call(caller, call.method, path, body, {
    headers: { ...(minor && { 'openstack-api-version': `compute 2.${minor}` }), ...headers },
  });
};
