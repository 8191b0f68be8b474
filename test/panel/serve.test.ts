import { globSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { dirname, join } from 'node:path';
import test from 'ava';
import { openPanel } from '../../agent/panel/serve.ts';
import { usableStorage } from '../../proto/usable-storage.ts';

const panel = openPanel();
const textOf = async (path: string): Promise<string> => new TextDecoder().decode((await panel(path)).body);
const staticImport = /^\s*(?:import|export)\b[^'"();=]*?from\s*["']([^"']+)["']|^import\s*["']([^"']+)["']/gm;
const dynamicImport = /import\('([^']+)'\)/g;

const reachable = async (entries: string[], patterns: RegExp[]): Promise<Set<string>> => {
  const seen = new Set(entries);
  for (const path of seen) {
    const code = await textOf(path);
    for (const [, name, bare] of patterns.flatMap((pattern) => [...code.matchAll(pattern)])) {
      if (!/^[./]/.test(name ?? bare)) throw new Error(`${path} imports ${name ?? bare} by a bare name`);
      seen.add(new URL(name ?? bare, `http://host/${path}`).pathname.slice(1));
    }
  }
  return seen;
};

test('panel: every import leads to a file that is served', async (t) => {
  const seen = await reachable(['panel/page/main.ts'], [staticImport, dynamicImport]);
  const unused = globSync('agent/panel/page/**/*.ts').filter((file) => !seen.has(file.replace('agent/', '')));
  for (const file of unused)
    t.is((await textOf(file.replace('agent/', ''))).replace(/\/\*.*?\*\//gs, '').trim(), '', file);
  for (const library of [
    'preact.mjs',
    'uplot.mjs',
    '@xterm/xterm.mjs',
    'novnc/vendor/pako/lib/zlib/inflate.js',
  ])
    t.true(seen.has(`panel/lib/${library}`), library);
});

test('panel: opening a page loads no large library until it is needed', async (t) => {
  const routes = 'panel/page/shell/routes.ts';
  const pages = [...(await textOf(routes)).matchAll(dynamicImport)].map(([, name]) =>
    join(dirname(routes), name),
  );
  t.true(pages.length > 20);
  const seen = await reachable(['panel/page/main.ts', ...pages], [staticImport]);
  t.deepEqual(
    [...seen].filter((path) => /lib\/(?!preact|htm)/.test(path)),
    [],
  );
});

test('panel: the page names only scripts, styles and images of its own, and holds no script in itself', async (t) => {
  const page = await textOf('');
  const named = [...page.matchAll(/(?:src|href)="([^"]+)"/g)].map((match) => match[1] ?? '');
  t.true(named.length >= 3);
  for (const path of named) t.is((await panel(path.slice(1))).status, 200, path);
  const sheets = [...page.matchAll(/rel="stylesheet" href="\/([^"]+)"/g)].map((match) => match[1]);
  t.deepEqual(
    sheets.toSorted(),
    globSync('agent/panel/page/**/*.css')
      .map((file) => file.replace('agent/', ''))
      .toSorted(),
  );
  t.notRegex(page, /<script(?![^>]*\ssrc=)|<style|\son\w+=|\sstyle=/);
});

test('panel: what leaves is JavaScript without types, or what it was', async (t) => {
  const code = await textOf('panel/page/session.ts');
  t.notRegex(code, /interface |: string/);
  t.notThrows(() => stripTypeScriptTypes(code));
  t.regex(await textOf('panel/page/style/base.css'), /^\/\*/);
  t.regex(await textOf('panel/page/icon.svg'), /^<svg/);
});

for (const path of [
  'panel/page/index.html',
  'panel/page/nothing.ts',
  'panel/page/../serve.ts',
  'panel/page/..%2fserve.ts',
  'panel/page/../../main.ts',
  'panel/page/',
  'panel/serve.ts',
  'panel/lib/libp2p.mjs',
  'panel/lib/novnc/package.json',
  'panel/lib/novnc/core/../../../../package.json',
  'panel/lib/preact.mjs/../../../package.json',
  'panel/lib/constructor.mjs',
  'proto/../package.json',
  'proto/../agent/main.ts',
  'proto/',
  'agent/main.ts',
  'node_modules/preact/package.json',
  'package.json',
  '/etc/passwd',
  '../../../etc/passwd',
  'panel/page/main.ts\0.css',
  '__proto__',
])
  test(`panel: "${encodeURI(path)}" is no file of the panel`, async (t) => {
    await t.throwsAsync(panel(path), { code: 'NOT_FOUND', message: /Cannot show/ });
  });

test('panel: a file may not be framed, sniffed, or run what its host does not serve', async (t) => {
  for (const path of [
    '',
    'panel/page/main.ts',
    'panel/page/style/base.css',
    'panel/page/icon.svg',
    'panel/lib/htm.mjs',
  ]) {
    const { status, headers, body } = await panel(path);
    t.is(status, 200);
    t.is(headers['content-length'], String(body?.length));
    t.is(headers['x-content-type-options'], 'nosniff');
    t.is(headers['referrer-policy'], 'no-referrer');
    const policy = headers['content-security-policy'] ?? '';
    for (const part of [
      "default-src 'none'",
      "script-src 'self'",
      "connect-src 'self'",
      "frame-ancestors 'none'",
    ])
      t.true(policy.split('; ').includes(part), `${part} for ${path}`);
    t.deepEqual(
      policy.split('; ').filter((part) => /unsafe|\*|data:|blob:/.test(part)),
      ["style-src 'self' 'unsafe-inline'", "img-src 'self' data:"],
    );
  }
  t.is((await panel('')).headers['content-type'], 'text/html; charset=utf-8');
  t.is((await panel('panel/page/main.ts')).headers['content-type'], 'text/javascript; charset=utf-8');
  t.is((await panel('panel/lib/htm.mjs')).headers['content-type'], 'text/javascript; charset=utf-8');
  t.is((await panel('panel/page/icon.svg')).headers['content-type'], 'image/svg+xml');
});

test('panel: whoever holds a file gets its tag and no bytes; another tag gets the bytes', async (t) => {
  const { headers } = await panel('panel/page/main.ts');
  const tag = headers.etag ?? '';
  t.regex(tag, /^"[\w-]{22}"$/);
  t.is(headers['cache-control'], 'no-cache');
  for (const held of [tag, `W/${tag}`, `"old", ${tag}`, '*']) {
    const answer = await panel('panel/page/main.ts', held);
    t.is(answer.status, 304, held);
    t.is(answer.body, undefined);
    t.is(answer.headers.etag, tag);
    t.is(answer.headers['content-length'], undefined);
  }
  for (const held of ['"old"', '', tag.slice(1, -1), (await panel('panel/page/ui/live.ts')).headers.etag])
    t.is((await panel('panel/page/main.ts', held)).status, 200, held);
});

test('usable storage counts a replicated byte once, and ends where the first host is full', (t) => {
  const host = (partitions, capacityBytes, used) => ({
    ...{ partitions, capacityBytes },
    vitals: used === undefined ? null : { storageUsedBytes: used, storageFreeBytes: capacityBytes - used },
  });
  const uneven = [host(256, 100, 10), host(256, 900, 10), host(256, 900), host(0, 0, 0)];
  t.deepEqual(usableStorage(uneven, 3), { usedBytes: 10, freeBytes: 90, totalBytes: 100 });
  t.deepEqual(usableStorage(Array(6).fill(host(128, 100, 10)), 3), {
    usedBytes: 20,
    freeBytes: 180,
    totalBytes: 200,
  });
  t.deepEqual(usableStorage([], 3), { usedBytes: 0, freeBytes: 0, totalBytes: 0 });
});
