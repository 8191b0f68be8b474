/** Runs `shoal` in the test's process as an admin, as in a script or as at a terminal without a browser. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { runInProcess } from '../../cli/in-process.ts';
import { adminPassword } from '../world.ts';

const replace = (owner, name, value) => {
  const before = Object.getOwnPropertyDescriptor(owner, name);
  Object.defineProperty(owner, name, { value, configurable: true });
  return {
    [Symbol.dispose]: () => (before ? Object.defineProperty(owner, name, before) : delete owner[name]),
  };
};

/** `signIn` gets the login page's URL, and resolves with the URL to which the provider sends the browser. */
const atTerminal = async (words, signIn) => {
  const input = Object.assign(new PassThrough(), { isTTY: true });
  using _input = replace(process, 'stdin', input);
  using _errors = replace(process.stderr, 'isTTY', true);
  const running = runInProcess(words);
  const failed = Promise.withResolvers();
  const { write } = process.stderr;
  process.stderr.write = (text) => {
    const [, url] = /^Log in at (\S+)/.exec(text) ?? [];
    if (text.includes('[y/N]')) setImmediate(() => input.write('y\n'));
    // The login page's own address has the state too, and is no answer.
    if (url) signIn(url).then((back) => input.write(`${url}\n${back}\n`), failed.reject);
    return write(text);
  };
  return await Promise.race([running, failed.promise]);
};

/** Resolves with a function that runs `login-source add oidc`, at a terminal if it is given `signIn`. */
export const openAdding = async (t, host) => {
  const folder = await mkdtemp(join(tmpdir(), 'shoal-oidc-'));
  t.teardown(() => rm(folder, { recursive: true }));
  const env = {
    ...process.env,
    OS_AUTH_URL: `${host.url}/identity/v3`,
    OS_USERNAME: 'admin',
    OS_PASSWORD: adminPassword,
    OS_PROJECT_NAME: 'admin',
    BROWSER: '',
    DISPLAY: '',
    WAYLAND_DISPLAY: '',
  };
  return async (options, secret, signIn?) => {
    using _env = replace(process, 'env', env);
    const file = join(folder, 'secret');
    await writeFile(file, secret);
    const words = ['login-source', 'add', 'oidc', ...options, '--client-secret-file', file];
    return await (signIn ? atTerminal(words, signIn) : runInProcess(words));
  };
};
