/** The files of the noVNC page: our own from `page/`, and the library's modules under `novnc/`. */
import { readFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import type { ApiAnswer } from '../../http/port.ts';

const mediaTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.css': 'text/css',
  '.js': 'text/javascript',
};

/** Framing stays allowed, because dashboards such as Horizon embed the page. */
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:";

const locate = (path: string): URL | undefined => {
  if (/^vnc\.(html|css|js)$/.test(path)) return new URL(`./page/${path}`, import.meta.url);
  const module = /^novnc\/((?:core|vendor)(?:\/[\w-]+)+\.js)$/.exec(path)?.[1];
  return module ? new URL(`../${module}`, import.meta.resolve('@novnc/novnc')) : undefined;
};

export const servePage = async (path: string): Promise<ApiAnswer> => {
  const file = locate(path);
  const body = file && (await readFile(file).catch(() => undefined));
  if (!body) throw new ShoalError('NOT_FOUND', 'The console page has no such file');
  return {
    status: 200,
    body,
    headers: {
      'content-type': `${mediaTypes[extname(path)]}; charset=utf-8`,
      'content-length': String(body.length),
      'content-security-policy': policy,
      'x-content-type-options': 'nosniff',
      'referrer-policy': 'no-referrer',
    },
  };
};
