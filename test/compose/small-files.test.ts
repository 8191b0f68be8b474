/** A flipped bit in a file of the data directory is refused, or the file is dropped. It is never believed. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import { withChecksum } from '../../agent/base/checked-json.ts';
import { systemFiles } from '../../agent/base/files.ts';
import { openLedgerReplica } from '../../agent/cluster/alerts/replica.ts';
import { openSettingsReplica, writeFirstSettings } from '../../agent/cluster/settings/replica.ts';
import { planConfig, readConfig, writeConfig } from '../../agent/compose/host-config.ts';
import { openKeyCheck } from '../../agent/compose/key-check.ts';
import { openWatermarks } from '../../agent/compose/watermark.ts';
import { openOfferFile } from '../../agent/compute/device/offer-file.ts';
import { openState } from '../../agent/fabric/state.ts';
import { openCertificates } from '../../agent/http/tls/certificates.ts';
import {
  issueCertificate,
  readCertificate,
  writeCertificate,
} from '../../agent/http/tls/cluster-certificate.ts';
import { loadDefinitionFile, saveDefinitionFile } from '../../agent/hypervisor/definition-file.ts';
import { machineFiles } from '../../agent/hypervisor/machine-folder.ts';
import { signLogName } from '../../agent/journal/log.ts';
import { readLogNames } from '../../agent/journal/log-set.ts';
import { openAddressBook } from '../../agent/peer/address-book.ts';
import { createCluster, readClusterFile } from '../../agent/peer/cluster-file.ts';
import { openHostKey } from '../../agent/peer/host-key.ts';
import { readRoster } from '../../agent/peer/roster/roster-file.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { flips } from '../base/flips.ts';
import { loopbackCertificate, loopbackSubject } from '../http/loopback-certificate.ts';
import { recordingRuntime, tempDirectory } from '../peer/cluster.ts';

const { runtime } = recordingRuntime();
const log = { warn() {}, error() {} };
const found = (directory) => createCluster({ runtime }, { directory, name: 'reef', hostName: 'one' });

/** Each writes its file, and returns what reads it. */
const files = {
  async 'cluster.json'(directory) {
    await found(directory);
    return () => readClusterFile(directory);
  },
  async 'roster.json'(directory) {
    const { cluster } = await found(directory);
    return () => readRoster(directory, cluster.clusterId);
  },
  async 'cluster-settings.json'(directory) {
    await writeFirstSettings(directory, { encryptAtRest: true, journalRetentionDays: 30 });
    const rest = { rpc: { handle() {} }, roster: { list: () => [] } };
    return async () => {
      const replica = await openSettingsReplica({ runtime, ...rest }, directory);
      await replica.stop();
      return replica.entries();
    };
  },
  async 'addresses.json'(directory) {
    const book = await openAddressBook({ log }, { directory });
    book.set('host', { peer: ['/ip4/192.0.2.1/tcp/9702'], bulk: '192.0.2.1:9703' });
    await book.flush();
    return async () => (await openAddressBook({ log }, { directory })).get('host');
  },
  async 'network.json'(directory) {
    const { state, save } = await openState(log, directory);
    state.plugs.port = { networkId: 'network' };
    await save();
    return async () => Object.entries((await openState(log, directory)).state.plugs)[0];
  },
  async 'tls.json'(directory) {
    await writeCertificate(directory, loopbackCertificate);
    return () => readCertificate(directory);
  },
  async 'acme.pem'(directory) {
    await writeCertificate(directory, loopbackCertificate);
    const { cert, key } = await issueCertificate(
      { ...loopbackSubject, names: ['public.example'] },
      Date.now(),
    );
    writeFileSync(join(directory, 'acme.pem'), withChecksum(`${cert}\n${key}`));
    return async () => {
      const certificates = await openCertificates(
        { clock: { wallMs: Date.now }, settings: () => loopbackSubject },
        directory,
      );
      await certificates.refresh();
      const context = certificates.forName('public.example');
      return context === certificates.forName('other') ? undefined : context.context.getCertificate();
    };
  },
  async 'logs.json'(directory) {
    const name = signLogName(await openHostKey(directory), 'cluster', 1_700_000, true);
    writeFileSync(join(directory, 'logs.json'), JSON.stringify([name]));
    return async () => {
      const [read] = await readLogNames(log, join(directory, 'logs.json'), 'cluster');
      // The last digit of base64 has bits to spare.
      return read && { ...read, signature: Buffer.from(read.signature, 'base64url') };
    };
  },
  async [machineFiles.definition](directory) {
    await saveDefinitionFile(directory, { id: 'server', epoch: 2, disks: [{ id: 'disk' }] });
    return () => loadDefinitionFile(directory);
  },
};

for (const [name, write] of Object.entries(files))
  test(`small files: no flipped bit in ${name} is believed`, async (t) => {
    const directory = await tempDirectory(t);
    const read = await write(directory);
    const [path, intact] = [join(directory, name), await read()];
    t.truthy(intact);
    for (const damaged of flips(readFileSync(path), name === 'acme.pem' || name === 'tls.json' ? 101 : 13)) {
      writeFileSync(path, damaged);
      const value = await read().catch((error) => void t.is(error.code, 'DAMAGED'));
      t.true(value === undefined || isDeepStrictEqual(value, intact), String(damaged));
    }
  });

test("small files: config.json is the operator's, so a flipped bit is refused by name or counts as an edit", async (t) => {
  const directory = await tempDirectory(t);
  await writeConfig(directory, { ...planConfig({ data: directory, hostName: 'one' }), hostId: 'host' });
  const [path, intact] = [join(directory, 'config.json'), readConfig(directory)];
  for (const damaged of flips(readFileSync(path), 3)) {
    writeFileSync(path, damaged);
    const read = await Promise.try(readConfig, directory).catch((error) => error);
    if (read instanceof Error) t.regex(read.message, /config\.json.*shoal config check/s);
    else t.true(Object.keys(intact).filter((name) => read[name] !== intact[name]).length <= 1);
  }
});

test('network.json: an empty state replaces only a damaged file, and only while no port is plugged', async (t) => {
  const writesAfter = async (read, isBuilt = false) => {
    let writes = 0;
    const { save } = await openState(log, '/data', { read, write: async () => void writes++ }, isBuilt);
    await save();
    await save();
    return writes;
  };
  for (const text of ['{"plugs":', '', 'null', '[]', '{"plugs":null}', '{"hosts":{}}']) {
    const read = async () => Buffer.from(text);
    t.is(await writesAfter(read), 1, text);
    await t.throwsAsync(writesAfter(read, true), {
      code: 'DAMAGED',
      message: /network\.json: it .*shoal halt/,
    });
  }
  t.is(await writesAfter(async () => Buffer.from('{"plugs":{}}'), true), 0);
  t.is(await writesAfter(async () => undefined), 0);
});

const readers = {
  ...Object.fromEntries(
    Object.entries(files).filter(([name]) => !['addresses.json', 'acme.pem'].includes(name)),
  ),
  'devices.json': async (directory) => async () => openOfferFile(runtime, systemFiles, directory),
  'alerts.json': async (directory) => () => openLedgerReplica({ runtime }, directory),
  'watermarks.json': async (directory) => () =>
    openWatermarks({ runtime, machine: { files: systemFiles }, store: memoryKeyValue() }, { directory }),
  ...Object.fromEntries(
    ['key-confirmed', 'key-outvoted'].map((name) => [
      name,
      async (directory) => {
        const { cluster } = await found(directory);
        const parts = { runtime, cluster, files: systemFiles, rpc: { handle() {} }, witnesses: () => [] };
        return () => openKeyCheck(parts, directory).check(AbortSignal.any([]));
      },
    ]),
  ),
};

for (const [name, write] of Object.entries(readers))
  test(`small files: an error in reading ${name} is not taken for a file that is missing`, async (t) => {
    const directory = await tempDirectory(t);
    const read = await write(directory);
    rmSync(join(directory, name), { force: true });
    mkdirSync(join(directory, name));
    await t.throwsAsync(read, { message: /EISDIR|Cannot read roster/ });
  });

test('devices.json: a damaged file is a problem until devices are offered again', async (t) => {
  const directory = await tempDirectory(t);
  writeFileSync(join(directory, 'devices.json'), '{');
  const offers = openOfferFile(runtime, systemFiles, directory);
  t.regex(offers.problem(), /devices\.json is damaged/);
  await offers.save([]);
  t.is(offers.problem(), undefined);
});
