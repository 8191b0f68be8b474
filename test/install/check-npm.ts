/**
 * `npm run test:npm [tarball|git]`: installs the last commit with `npm install -g` into a temporary prefix and boots a
 * server with it. Needs root and the npm registry, which is why it is not part of the test suites.
 */
import assert from 'node:assert/strict';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sourceRoot } from '../../cli/packaging/build.ts';
import { guestImage } from '../guest/guest.ts';
import { bootServer, shellWith, startMachine } from './machine.ts';

// A user's shell has the system's Node and none of the settings that `npm run` exports.
process.env.PATH = process.env.PATH.split(':')
  .filter((folder) => !folder.includes('node_modules'))
  .join(':');
for (const name of Object.keys(process.env)) if (name.startsWith('npm_')) delete process.env[name];

const sources = {
  tarball: `./clone/$(git clone --quiet ${sourceRoot} clone && cd clone && npm pack --silent)`,
  git: `git+file://${sourceRoot}`,
};

for (const name of process.argv[2] ? [process.argv[2]] : Object.keys(sources)) {
  using work = mkdtempDisposableSync(join(tmpdir(), 'shoal-npm-'));
  await shellWith().sh(
    `cd ${work.path}; npm install --global --prefer-offline --prefix ${work.path} ${sources[name]}`,
  );
  const machine = await startMachine([`PATH=${work.path}/bin:${process.env.PATH}`]);
  try {
    const data = `--data ${work.path}/data`;
    await machine.sh(`shoal dev up --detach ${data}`);
    await bootServer(machine, await guestImage(), data);
    assert.match(await machine.sh(`shoal launch demo --name nemo ${data} -- hostname`), /nemo$/);
    for (const path of ['panel/page/main.ts', 'manual/']) {
      const script = `fetch('http://127.0.0.1:9700/${path}').then(({ status }) => console.log(status))`;
      assert.equal(await machine.sh(`node -e "${script}"`), '200', path);
    }
    await machine.sh(`shoal dev down ${data}`);
    console.log(`ok: installed from ${name}, started a cluster, booted a server`);
  } finally {
    await machine.stop();
  }
}
