/** Boots the small guest from every form of its disk. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { qemuMissing, startCloud, type TestCloud } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { lacking, skipIf } from '../skip.ts';
import { forms, shell } from './forms.ts';

const missing = qemuMissing() ?? lacking('libarchive-tools', 'bzip2', 'xz-utils', 'zstd');
const withQemu = skipIf(test.serial, missing);
let cloud: TestCloud;
let call: (method: string, path: string, json?: object) => ReturnType<Response['json']>;

test.before(async () => {
  if (missing) return;
  cloud = await startCloud(1);
  await shell(cloud.directory, `qemu-img convert -O raw '${await guestImage()}' disk.raw`);
  const { token, storageUrl } = await cloud.token('shoal');
  const headers = { 'x-auth-token': token, 'content-type': 'application/json' };
  call = async (method, path, json) =>
    (
      await fetch(new URL(`/compute/v2.1${path}`, storageUrl), {
        method,
        headers,
        body: JSON.stringify(json),
      })
    )
      .json()
      .catch(() => ({}));
});
test.after.always(() => cloud?.stop());

/** `ready`, or the server's fault. */
const boot = async (t, [format, command, container = 'bare']) => {
  await shell(cloud.directory, `rm -f out && ${command}`);
  const formats = ['--disk-format', format, '--container-format', container];
  const file = ['--file', join(cloud.directory, 'out'), '--output', 'json'];
  const image = JSON.parse(await cloud.shoalOk('image', 'create', t.title, ...formats, ...file));
  const { server } = await call('POST', '/servers', {
    server: { name: 'guest', imageRef: image.id, flavorRef: '1' },
  });
  const path = `/servers/${server.id}`;
  t.teardown(() => call('DELETE', path));
  for (;;) {
    const { fault } = (await call('GET', path)).server;
    if (fault) return fault.message;
    const { output = '' } = await call('POST', `${path}/action`, { 'os-getConsoleOutput': {} });
    if (output.includes('shoal-guest: ready')) return 'ready';
    await sleep(500);
  }
};

for (const [name, form] of Object.entries(forms))
  withQemu(`the guest boots from ${name}`, async (t) => t.is(await boot(t, form), 'ready'));

withQemu('a server on a qcow2 that is declared as raw fails and says why', async (t) => {
  t.regex(await boot(t, ['raw', forms.qcow2[1]]), /declared as raw, but the data is qcow2/);
});
