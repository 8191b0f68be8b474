/** An image service on fakes behind real HTTP, and requests to it. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { sweepPeriodMs } from '../../agent/image/limits.ts';
import { openImages } from '../../agent/image/open-images.ts';
import type { Images } from '../../agent/image/port.ts';
import type { ImageSettings } from '../../agent/image/settings.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { openObjects } from '../../agent/object/open-objects.ts';
import type { Tables } from '../../agent/table/port.ts';
import { fakeContent } from '../fake/content.ts';
import { fakeAuthenticate, fakeRuntime, fakeSignIn, startApi } from '../fake/http.ts';
import { fakeTables } from '../fake/tables.ts';
import { fakeJournal } from '../object/serve.ts';

export type View = Record<string, unknown> & { readonly id: string };

export interface Call {
  readonly token?: string | null;
  readonly headers?: Record<string, string>;
  readonly json?: unknown;
  readonly bytes?: Uint8Array;
}

export const octets = { 'Content-Type': 'application/octet-stream' };
export const patchType = 'application/openstack-images-v2.1-json-patch';

export const temporaryFolder = async (t: ExecutionContext): Promise<string> => {
  const folder = await mkdtemp(join(tmpdir(), 'shoal-image-'));
  t.teardown(() => rm(folder, { recursive: true, force: true }));
  return folder;
};

/** Tables that can be opened again with the same rows, as by a second host. */
export const sharedTables = () => {
  const tables = fakeTables();
  const opened = new Map();
  const once = (kind) => (schema) => {
    if (!opened.has(schema.name)) opened.set(schema.name, tables[kind](schema));
    return opened.get(schema.name);
  };
  return { rows: once('rows'), registers: once('registers'), keysLed: () => ['image'] };
};

export const serveImages = async (
  t: ExecutionContext,
  parts: {
    readonly tables?: Tables;
    readonly content?: ReturnType<typeof fakeContent>;
    readonly wallMs?: () => number;
    readonly settings?: ImageSettings;
    readonly format?: number;
    readonly formats?: ReturnType<typeof fixedFormats>;
    readonly hosts?: readonly object[];
    /** By project. */
    readonly limits?: Record<string, Record<string, number>>;
    /** Sweeps all the time. */
    readonly sweeps?: boolean;
    readonly after?: (delayMs: number, work: () => void) => () => void;
  } = {},
) => {
  const content = parts.content ?? fakeContent();
  const journal = fakeJournal();
  const tables = parts.tables ?? sharedTables();
  const base = fakeRuntime();
  const runtime = {
    ...base,
    clock: { ...base.clock, ...(parts.wallMs ? { wallMs: parts.wallMs } : {}) },
    timers: {
      ...base.timers,
      after: (delayMs: number, work: () => void) =>
        delayMs === sweepPeriodMs
          ? base.timers.after(parts.sweeps ? 20 : delayMs, work)
          : (parts.after ?? base.timers.after)(delayMs, work),
    },
  };
  const directory = await temporaryFolder(t);
  let opened: Images | undefined;
  const api = await startApi((http) => {
    const shared = { tables, content, journal, http, members: { list: () => parts.hosts ?? [] } };
    const identity = {
      domainOf: async () => 'default',
      standingOf: async () => 'active',
      signIn: fakeSignIn,
      sealSecret: Buffer.alloc(32, 7),
    };
    const objects = openObjects(
      { ...shared, ...identity, tables: fakeTables(), runtime: base },
      parts.settings,
    );
    const formats = parts.formats ?? fixedFormats(parts.format);
    const limitsOf = async (project: string) => parts.limits?.[project] ?? {};
    const service = openImages({ ...shared, runtime, formats, objects, directory, limitsOf }, parts.settings);
    t.teardown(() => Promise.all([service.stop(), objects.stop()]));
    opened = service;
    // glanceclient percent-encodes its token.
    http.setAuthenticate((token) => fakeAuthenticate(decodeURIComponent(token)));
  });
  t.teardown(() => api.stop());
  const base2 = `${api.url}/image`;
  const call = (method: string, path: string, asked: Call = {}): Promise<Response> =>
    fetch(`${base2}${path}`, {
      method,
      headers: {
        ...(asked.token === null ? {} : { 'X-Auth-Token': asked.token ?? 'member:p1' }),
        ...(asked.json === undefined ? {} : { 'content-type': 'application/json' }),
        ...Object.fromEntries(new Headers(asked.headers)),
      },
      ...(asked.json === undefined ? {} : { body: JSON.stringify(asked.json) }),
      ...(asked.bytes === undefined ? {} : { body: asked.bytes }),
    });
  const create = async (fields: Record<string, unknown> = {}, token = 'member:p1'): Promise<View> => {
    const json = { name: 'one', disk_format: 'raw', container_format: 'bare', ...fields };
    const answer = await call('POST', '/v2/images', { token, json });
    t.is(answer.status, 201, await answer.clone().text());
    return (await answer.json()) as View;
  };
  return {
    api,
    content,
    tables,
    directory,
    journal,
    call,
    create,
    images: opened as Images,
    url: base2,
    show: async (id: string, token = 'member:p1'): Promise<View> =>
      (await (await call('GET', `/v2/images/${id}`, { token })).json()) as View,
    upload: (id: string, bytes: Uint8Array, token = 'member:p1'): Promise<Response> =>
      call('PUT', `/v2/images/${id}/file`, { token, bytes, headers: octets }),
    patch: (id: string, changes: unknown, asked: { token?: string; type?: string } = {}): Promise<Response> =>
      call('PATCH', `/v2/images/${id}`, {
        json: changes,
        headers: { 'Content-Type': asked.type ?? patchType },
        ...(asked.token ? { token: asked.token } : {}),
      }),
    list: async (
      query = '',
      token = 'member:p1',
    ): Promise<{ images: View[]; next?: string; first: string }> =>
      (await (await call('GET', `/v2/images${query}`, { token })).json()) as {
        images: View[];
        next?: string;
        first: string;
      },
  };
};
