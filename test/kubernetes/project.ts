/** A dev cluster in which a plain member has followed docs/guides/kubernetes.md. The tests take their settings from the result. */
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ava from 'ava';
import { parse, parseAllDocuments } from 'yaml';
import { addMember } from '../automation/stack.ts';
import { readPage, textsOf } from '../docs/blocks.ts';
import { clientsMissing, qemuMissing, startCloud } from '../e2e/cloud.ts';
import { openShell } from '../e2e/guide.ts';
import { notIsolated } from '../fabric/box.ts';
import { guestImage } from '../guest/guest.ts';
import { skipIf } from '../skip.ts';
import { logIn } from './client.ts';

const page = 'docs/guides/kubernetes.md';
export const guide = readPage(page);
export const manifests = parseAllDocuments(textsOf(page, 'yaml')[0]).map((each) => each.toJS());

const parseIni = (text) =>
  Object.fromEntries(
    [...text.matchAll(/^\[(\w+)\]\n([^[]*)/gm)].map(([, section, lines]) => [
      section,
      Object.fromEntries([...lines.matchAll(/^([\w-]+)=(.*)$/gm)].map(([, key, value]) => [key, value])),
    ]),
  );

const followGuide = async (cloud) => {
  await addMember(cloud);
  const home = cloud.directory;
  const cloudsFile = join(home, 'clouds.yaml');
  const { auth, cacert } = parse(readFileSync(cloudsFile, 'utf8')).clouds['shoal-tls'];
  copyFileSync(cacert, join(home, 'ca.pem'));
  const sh = openShell(
    {
      OS_CLIENT_CONFIG_FILE: cloudsFile,
      OS_CLOUD: 'member',
      XDG_CONFIG_HOME: join(home, 'config'),
      url: new URL(auth.auth_url).origin,
    },
    home,
  );
  await sh(`${textsOf(page, 'sh').join('')}shoal image create guest --file "${await guestImage()}"`);
  const config = parseIni(readFileSync(join(home, 'cloud.conf'), 'utf8'));
  const ca = readFileSync(config.Global['ca-file'].replace('/etc/config', home));
  return {
    sh,
    config,
    client: await logIn(config.Global, ca),
    /** Resolves with the server's id. */
    async addNode(name, userData = '#!/bin/sh\n', more = '') {
      writeFileSync(join(home, name), userData);
      const [, options] = /Create the nodes with `(.*?)`/.exec(guide);
      const line = `shoal server create ${name} --image guest --flavor m1.tiny ${options} --user-data ${name}`;
      return JSON.parse(await sh(`${line} --ssh --output json ${more}`)).id;
    },
    ssh: (name, command) => sh(`shoal server ssh ${name} -- '${command}'`),
  };
};

/** One cluster for a file, whose tests run in order. `world` is filled before the first. */
export const kubernetesSuite = (hosts) => {
  const skipped = notIsolated() || qemuMissing() || clientsMissing();
  const world = {};
  ava.before(async () => {
    if (skipped) return;
    world.cloud = await startCloud(hosts);
    Object.assign(world, await followGuide(world.cloud));
  });
  ava.after.always(async () => {
    await world.client?.close();
    await world.cloud?.stop();
  });
  return { world, test: skipIf(ava.serial, skipped) };
};
