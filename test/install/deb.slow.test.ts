import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { buildDeb } from '../../cli/packaging/deb.ts';
import manifest from '../../package.json' with { type: 'json' };
import { run } from '../e2e/cloud.ts';
import { takePorts } from '../ports.ts';
import { lacking, skipIf } from '../skip.ts';

const work = mkdtempSync(join(tmpdir(), 'shoal-deb-test-'));
const [deb, root] = [join(work, 'shoal.deb'), join(work, 'root')];
const shoal = (...args) => run(join(root, 'usr/bin/shoal'), args);

test.before(async () => {
  process.env.DPKG_DEB_COMPRESSOR_TYPE = 'gzip';
  process.env.DPKG_DEB_COMPRESSOR_LEVEL = '1';
  await run('dpkg-deb', ['--extract', buildDeb(deb), root]);
});
test.after.always(() => rmSync(work, { recursive: true }));

skipIf(test.serial, lacking('lintian'))('deb: lintian finds no error', async (t) => {
  const { status, out } = await run('lintian', ['--fail-on', 'error', deb]);
  t.is(status, 0, out);
});

test.serial('deb: it has the manual, a man page and a changelog of this version', async (t) => {
  const unpack = async (path) => (await run('zcat', [join(root, 'usr/share', path)])).out;
  const page = 'docs/operate/install.md';
  t.is(readFileSync(join(root, 'usr/share/doc/shoal', page), 'utf8'), readFileSync(page, 'utf8'));
  t.regex(await unpack('man/man1/shoal.1.gz'), /^\.SS shoal server create /m);
  t.true((await unpack('doc/shoal/changelog.gz')).startsWith(`shoal (${manifest.version}) `));
});

test.serial(
  'deb: its stripped binaries run a cloud that stores an object and serves the manual',
  async (t) => {
    const data = ['--data', join(work, 'data')];
    t.teardown(() => shoal('dev', 'down', ...data));
    const port = String(await takePorts(10));
    t.like(await shoal('dev', 'up', '--hosts', '1', '--detach', '--port', port, ...data), { status: 0 });
    t.like(await shoal('object', 'put', 'demo', 'README.md', ...data), { status: 0 });
    t.regex((await shoal('object', 'list', 'demo', ...data)).out, /README\.md/);
    const [{ apiUrl }] = JSON.parse((await shoal('dev', 'status', '--output', 'json', ...data)).out);
    t.regex(await (await fetch(`${apiUrl}/manual/`)).text(), /<h1.*The shoal manual/);
  },
);

test.serial('deb: its native module loads', async (t) => {
  const home = join(root, 'usr/lib/shoal');
  const script = `console.log(require('${home}/dist/agent/base/native/native.js').fallbackReason())`;
  t.regex((await run(join(home, 'node_modules/node/bin/node'), ['-e', script])).out, /^undefined|io_uring/);
});
