import { rmSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { configFilesOf } from '../../agent/compute/metadata/config-drive.ts';
import { openUml } from '../../agent/hypervisor/uml/driver.ts';
import { umlFiles } from '../../agent/hypervisor/uml/supervisor.ts';
import { run } from '../../cli/guest/run.ts';
import { aServer } from '../compute/samples.ts';
import { proveHypervisor } from '../conform/hypervisor.ts';
import { guestFor } from './guests.ts';
import { proveFailingTrial, proveLocalDriver } from './local-checks.ts';
import { localSubject } from './local-subject.ts';
import { scratchFolder } from './remote/test-host.ts';

const subject = await localSubject(openUml, { baseFile: await guestFor('uml') });
await proveHypervisor('uml', subject);
proveLocalDriver('uml', subject);
proveFailingTrial('uml', 'openUml', 'pivot_root');

test.serial('uml: the config drive holds the largest metadata and user data', async (t) => {
  const directory = scratchFolder();
  t.teardown(() => rmSync(directory, { recursive: true }));
  const driver = await subject.open(directory);
  t.teardown(driver.close);
  const metadata = Object.fromEntries(
    Array.from({ length: 128 }, (_, index) => [`${index}`.padEnd(255, 'k'), '海'.repeat(255)]),
  );
  const [server, boot] = [aServer({ metadata }), { userData: btoa('x'.repeat(49_149)), adminPassword: '' }];
  const configFiles = configFilesOf({ server, boot, ports: [], zone: 'nova', seed: Buffer.alloc(512) });
  await driver.define(
    { id: server.id, vcpus: 1, memoryMiB: 64, disks: [], nics: [], configFiles },
    AbortSignal.any([]),
  );
  const path = 'openstack/2018-08-27/meta_data.json';
  const drive = join(directory, server.id, umlFiles.configDrive);
  t.deepEqual(JSON.parse(await run('/usr/sbin/debugfs', ['-R', `cat ${path}`, drive])).meta, metadata);
});
