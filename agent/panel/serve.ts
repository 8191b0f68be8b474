/**
 * Serves the panel's files without a build step: types are stripped and library names become paths when a file is
 * first requested. The files hold no secrets; the page uses the public APIs with the user's own token.
 * The manual is served beside it, as the build has left it.
 *
 * A request's path is only looked up in a list of known files. It never becomes a file name.
 */
import { createHash } from 'node:crypto';
import { existsSync, globSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { stripTypeScriptTypes } from 'node:module';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import { ShoalError } from '../../proto/error.ts';
import { asModule, libraryFiles, libraryPaths } from './libraries.ts';

export interface PanelFile {
  /** 200, 302, 404 with the manual's page for that, or 304 when the caller already has this version. */
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

const script = 'text/javascript; charset=utf-8';
const mediaTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.png': 'image/png',
  '.json': 'application/json',
  '.txt': 'text/plain; charset=utf-8',
  '.woff2': 'font/woff2',
  '.ts': script,
  '.js': script,
  '.mjs': script,
};

/**
 * The page loads only what its own host serves, and calls that host, or `others` while it is down. The consoles need
 * two exceptions: xterm.js writes style elements, and noVNC decodes images from data URLs.
 */
const policyFor = (others: readonly string[]): string =>
  [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self' 'unsafe-inline'",
    "font-src 'self'",
    "img-src 'self' data:",
    ["connect-src 'self'", ...others.flatMap((url) => [url, url.replace(/^http/, 'ws')])].join(' '),
    "form-action 'none'",
    "base-uri 'none'",
    "frame-ancestors 'none'",
  ].join('; ');

const root = fileURLToPath(new URL('../../', import.meta.url));

/** The first folder applies in a package, whose root is the build, and the second in a checkout. */
const manualFiles = (): (readonly [string, string])[] =>
  [`${root}manual/`, `${root}dist/manual/`].flatMap((cwd) =>
    globSync('**/*.gz', { cwd }).map((file) => [`manual/${file.slice(0, -3)}`, cwd + file] as const),
  );

/** Maps each URL path, without its first slash, to a file. */
const listFiles = (): Map<string, string> => {
  // The page's imports of `../../../proto/` resolve to `/proto/`.
  const own = globSync(['agent/panel/page/**/*.{ts,js,css,svg}', 'proto/**/*.{ts,js}'], { cwd: root });
  return new Map([
    ['', `${root}agent/panel/page/index.html`],
    ...own.map((file) => [file.replace(/^agent\//, ''), root + file] as const),
    ...libraryFiles(),
    ...manualFiles(),
  ]);
};

/** An installed package has the compiled file, which spares the agent the memory of the type stripper. */
const readScript = async (file: string): Promise<string> => {
  const compiled = file.replace(/\.ts$/, '.js');
  return existsSync(compiled)
    ? readFile(compiled, 'utf8')
    : stripTypeScriptTypes(await readFile(file, 'utf8'));
};

const resolveImports = (code: string): string =>
  code
    .replace(
      /((?:from|import)\s*)(["'])([\w@][\w./-]*)\2/g,
      (whole, verb: string, quote: string, name: string) =>
        libraryPaths.has(name) ? `${verb}${quote}/${libraryPaths.get(name)}${quote}` : whole,
    )
    .replace(/^\/\/# sourceMappingURL=.*$/m, '');

const read = async (file: string): Promise<Uint8Array> => {
  if (file.endsWith('.gz')) return promisify(gunzip)(await readFile(file));
  if (mediaTypes[extname(file)] !== script) return readFile(file);
  return Buffer.from(resolveImports(asModule(file, await readScript(file))));
};

const load = async (file: string): Promise<PanelFile> => {
  const mediaType = mediaTypes[extname(file.replace(/\.gz$/, ''))] ?? 'application/octet-stream';
  const body = await read(file);
  return {
    status: 200,
    body,
    headers: {
      'content-type': mediaType,
      'content-length': String(body.length),
      'cache-control': 'no-cache',
      etag: `"${createHash('sha256').update(body).digest('base64url').slice(0, 22)}"`,
      'cross-origin-resource-policy': 'same-origin',
      'x-content-type-options': 'nosniff',
      'referrer-policy': 'no-referrer',
    },
  };
};

const whyMissing = (path: string): string =>
  path.startsWith('manual/')
    ? 'this installation was built without the manual. Run "npm ci" in its checkout, and install or start it again'
    : 'the panel is at /, and has no such file';

/** Takes a decoded path without its first slash, and the origins of the other hosts. Throws NOT_FOUND. */
export type Panel = (path: string, ifNoneMatch?: string, others?: readonly string[]) => Promise<PanelFile>;

/** Reads nothing until the first request, and each file once. */
export const openPanel = (): Panel => {
  let files: Map<string, string> | undefined;
  const cache = new Map<string, PanelFile>();
  return async (path, ifNoneMatch, others = []) => {
    files ??= listFiles();
    if (path === 'manual') return { status: 302, headers: { location: '/manual/' } };
    const wanted = files.get(path === 'manual/' ? 'manual/index.html' : path);
    const file = wanted ?? (path.startsWith('manual/') ? files.get('manual/404.html') : undefined);
    if (file === undefined) throw new ShoalError('NOT_FOUND', `Cannot show "/${path}": ${whyMissing(path)}`);
    const loaded = cache.get(file) ?? (await load(file));
    cache.set(file, loaded);
    const found: PanelFile = {
      ...loaded,
      headers: { ...loaded.headers, 'content-security-policy': policyFor(others) },
    };
    if (wanted === undefined) return { ...found, status: 404 };
    const { 'content-length': _, ...headers } = found.headers;
    // Proxies weaken tags, so RFC 9110 13.1.2 compares them without the W/.
    const held = ifNoneMatch?.split(',').map((tag) => tag.trim().replace(/^W\//, '')) ?? [];
    return held.includes(headers.etag ?? '') || held.includes('*') ? { status: 304, headers } : found;
  };
};
