/**
 * Tries each request that discards data, in a terminal and in the panel. The cloud is real and answers all reads. Changes are
 * noted and refused on the way to it, so that every trial finds the same resources.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { discards } from '../../proto/rest/discards.ts';
import { apiPrefix } from '../../proto/rest/route.ts';
import { changingRoutes } from '../proto/changing-routes.ts';
import { panelSuite, password } from './browser.ts';
import { run, shoalBin } from './cloud.ts';
import { commandTrials, harmlessCommands, panelTrials } from './discard-trials.ts';
import { choose, click, fileOf, fill, gone, see, uploadFiles, visit } from './steps.ts';

const { panels, test } = panelSuite({ hosts: 1, hasFakeHypervisor: true });
const state = { sent: [], seen: undefined, serverId: '' };

const keyOf = (method, path, body) =>
  changingRoutes.find(
    ({ route, action }) =>
      route.method === method &&
      new RegExp(`^${apiPrefix[route.api]}${route.path.replace(/:\w+/g, '[^/]+').replace('*', '.+')}$`).test(
        path,
      ) &&
      (!action || action in JSON.parse(body)),
  )?.key ?? `${method} ${path}`;

/** Resolves with what the client gets. */
const answer = async (method, url, headers, body) => {
  const { pathname, search } = new URL(url, panels.origins[0]);
  if (!['GET', 'HEAD'].includes(method) && !pathname.endsWith('/auth/tokens')) {
    state.sent.push(keyOf(method, pathname, body));
    return { status: 409, headers: {}, body: 'Noted' };
  }
  const real = await fetch(panels.origins[0] + pathname + search, {
    method,
    headers,
    ...(body?.length && { body }),
  });
  let text = await real.text();
  if (state.seen && text.startsWith('{')) {
    const json = JSON.parse(text);
    state.seen(json);
    text = JSON.stringify(json);
  }
  const kept = [...real.headers].filter(
    ([name]) => !/^(content-(length|encoding)|transfer-encoding)$/.test(name),
  );
  return { status: real.status, headers: Object.fromEntries(kept), body: text };
};

test('a cloud has something of each kind to lose', async (t) => {
  const { directory, shoalOk } = panels.cloud;
  writeFileSync(join(directory, 'disk'), Buffer.alloc(4096, 1));
  writeFileSync(join(directory, 'password'), password);
  mkdirSync(join(directory, 'offsite'));
  const lines = `image create base --file DIR/disk
    server create web --image base --flavor m1.nano --wait
    volume create data --size 1 --wait
    volume backup create copy --volume data --wait
    volume snapshot create monday --volume data --wait
    object put files DIR/disk note
    project create reef
    user create nemo --project reef --password-file DIR/password
    project create old
    network create left --project old
    project delete old
    backup target add offsite --url DIR/offsite --key-file DIR/key --every never`;
  for (const line of lines.split('\n')) await shoalOk(...line.trim().replaceAll('DIR', directory).split(' '));
  state.serverId = JSON.parse(await shoalOk('server', 'show', 'web', '--output', 'json')).id;
  t.truthy(state.serverId);
});

const openCommands = async (t) => {
  const front = createServer(async (request, reply) => {
    const { status, headers, body } = await answer(
      request.method,
      request.url,
      request.headers,
      await buffer(request),
    );
    reply.writeHead(status, headers).end(body);
  }).listen(0, '127.0.0.1');
  await once(front, 'listening');
  t.teardown(() => front.close());
  /** `typed` answers a question. Undefined runs it without a terminal. */
  return async ({ line, seen, user = 'admin' }, typed, more = '') => {
    Object.assign(state, { sent: [], seen });
    const env = {
      OS_AUTH_URL: `http://127.0.0.1:${front.address().port}/identity/v3`,
      OS_USERNAME: user,
      OS_PASSWORD: user === 'admin' ? panels.adminPassword : password,
      OS_PROJECT_NAME: user === 'admin' ? 'admin' : 'reef',
    };
    const command = `${process.execPath} ${shoalBin} ${line} ${more}`;
    if (typed === undefined) return { out: (await run('sh', ['-c', command], env)).err, sent: state.sent };
    const child = spawn('script', ['-qec', command, '/dev/null'], { env: { ...process.env, ...env } });
    let out = '';
    child.stdout.on('data', (piece) => {
      if (!out.includes('[y/N]') && (out + piece).includes('[y/N]')) child.stdin.write(`${typed}\n`);
      out += piece;
    });
    const [status] = await once(child, 'close');
    return { status, out, sent: state.sent };
  };
};

for (const trial of commandTrials)
  test(`shoal ${trial.line} asks in a terminal, and not in a script`, async (t) => {
    const shoal = await openCommands(t);
    const declined = await shoal(trial, '');
    t.true(declined.out.includes(discards[trial.key]), declined.out);
    t.deepEqual([declined.status, declined.sent], [1, []]);
    t.deepEqual((await shoal(trial, 'y')).sent, [trial.key]);
    for (const unasked of [await shoal(trial, undefined), await shoal(trial, 'n', '--yes')]) {
      t.false(unasked.out.includes(discards[trial.key]));
      t.deepEqual(unasked.sent, [trial.key]);
    }
  });

test('a command asks nothing where nothing is lost', async (t) => {
  const shoal = await openCommands(t);
  for (const trial of harmlessCommands) t.is((await shoal(trial, 'n')).sent.length, 1, trial.line);
});

for (const { key, at, row, label, fields = {}, upload, seen } of panelTrials)
  test(`${label ?? 'an upload'} at ${at} asks before ${key}`, async (t) => {
    const page = await panels.as('admin');
    Object.assign(state, { sent: [], seen });
    await page.route(
      ({ pathname }) => Object.values(apiPrefix).some((prefix) => pathname.startsWith(`${prefix}/`)),
      async (route, request) => {
        const given = await answer(
          request.method(),
          request.url(),
          request.headers(),
          request.postDataBuffer(),
        );
        await route.fulfill(given);
      },
    );
    t.teardown(async () => {
      await page.keyboard.press('Escape');
      await page.unrouteAll({ behavior: 'ignoreErrors' });
    });
    await visit(page, 'key-pairs');
    await visit(page, at.replace('SERVER', state.serverId));
    const dialog = page.getByRole('dialog');
    const open = async () => {
      if (upload) await uploadFiles(page, [fileOf(upload, 'new')]);
      else if (row === undefined) await click(page, label);
      else if (row !== '') await choose(page, row, label);
      else {
        await page
          .getByRole('button', { name: /^Actions for/ })
          .first()
          .click();
        await page.getByRole('menuitem', { name: label, exact: true }).click();
      }
      await fill(dialog, fields);
      await see(dialog, discards[key]);
    };
    await open();
    await click(dialog, 'Cancel');
    await gone(dialog);
    t.deepEqual(state.sent, []);
    await open();
    const refused = page.waitForResponse((response) => response.status() === 409);
    await dialog.locator('.form-buttons button:last-child').click();
    await refused;
    t.is(state.sent[0], key);
  });
