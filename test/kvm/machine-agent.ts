/** Stands in for `shoal agent` and `shoal halt` under the real units: the QEMU driver alone, which keeps one machine running. */
import { mkdirSync } from 'node:fs';
import { protectFromOomKiller } from '../../agent/compose/oom-protection.ts';
import { readinessNotifier } from '../../agent/compose/systemd.ts';
import { openQemu } from '../../agent/hypervisor/qemu/driver.ts';
import { fakeRuntime } from '../fake/http.ts';

const runtime = fakeRuntime();
const notifyReady = readinessNotifier(runtime.log);
const directory = '/var/lib/shoal/machines';
const isHalting = process.argv[2] === 'halt';
protectFromOomKiller(runtime.log);
mkdirSync(directory, { recursive: true });
const driver = await openQemu({ runtime }, { directory });
for (const id of await driver.list()) await driver.setPower(id, isHalting ? 'stopped' : 'running');
await driver.close();
if (isHalting) process.exit(0);
notifyReady();
setInterval(() => {}, 60_000);
