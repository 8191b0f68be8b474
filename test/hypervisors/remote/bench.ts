/** A remote driver and its test host, for one test. When the test ends, it checks what holds for every test. */
import { randomBytes, randomUUID } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import type { ExecutionContext } from 'ava';
import type { Driver, MachineDriver, MachineSpec, Nic } from '../../../agent/hypervisor/port.ts';
import { MiB } from '../../../proto/units.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { until } from '../../until.ts';
import { scratchFolder, type TestHost } from './test-host.ts';

export interface Remote<Host extends TestHost = TestHost> {
  readonly name: 'esx' | 'xenserver' | 'hyperv';
  readonly open: Driver<never>;
  readonly startHost: () => Promise<Host>;
  /** An image's `hypervisor_type`. */
  readonly imageType: string;
  readonly runsGuests: boolean;
}

export const never = new AbortController().signal;

export const nicOn = (physicalNetwork: string, index: number): Nic => ({
  id: `nic-${index}`,
  macAddress: `fa:16:3e:${randomBytes(2).toString('hex').replace(/../g, '$&:')}0${index}`,
  mtu: 1500,
  link: { kind: 'outside', physicalNetwork },
});

/** `skip` lets time pass at once, so that the real timeouts can be tested. */
const skippingRuntime = () => {
  const base = fakeRuntime();
  const dues = new Set<{ atMs: number; fire(): void }>();
  let skippedMs = 0;
  const monotonicMs = () => base.clock.monotonicMs() + skippedMs;
  const after = (delayMs: number, work: () => void) => {
    const cancel = () => void (dues.delete(due) && cancelTimer());
    const due = { atMs: monotonicMs() + delayMs, fire: () => cancel() ?? work() };
    const cancelTimer = base.timers.after(delayMs, due.fire);
    dues.add(due);
    return cancel;
  };
  const skip = (ms: number) => {
    skippedMs += ms;
    for (const due of [...dues]) if (dues.has(due) && due.atMs <= monotonicMs()) due.fire();
  };
  return { ...base, clock: { ...base.clock, monotonicMs }, timers: { ...base.timers, after }, skip };
};

export const commandLines = (): string =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
      } catch {
        return '';
      }
    })
    .join('\n');

export const openBench = async <Host extends TestHost>(t: ExecutionContext, remote: Remote<Host>) => {
  const host = await remote.startHost();
  const folder = scratchFolder();
  const runtime = skippingRuntime();
  const drivers: MachineDriver[] = [];
  /** What the driver has thrown or reported. */
  const said: unknown[] = [runtime.records];
  // It boots nothing, so the VM idles in its firmware.
  const [image, baseFile] = [
    Buffer.concat([Buffer.alloc(512), randomBytes(2 * MiB - 512)]),
    join(folder, 'image'),
  ];
  writeFileSync(baseFile, image);

  t.teardown(async () => {
    said.push(drivers.map((driver) => driver.remoteStatus()));
    for (const driver of drivers) await driver.close();
    const [violations, secrets] = [await host.violations(), host.secrets()];
    await host.stop();
    rmSync(folder, { recursive: true });
    if (violations.length > 0) throw new Error(`The host would have refused: ${violations.join('; ')}`);
    const text = inspect(said, { depth: 10, maxArrayLength: null, maxStringLength: null });
    // Quoting may change the rest of a password.
    if (secrets.some((secret) => text.includes(secret.slice(0, 20).split('<')[0])))
      throw new Error(`A credential shows in: ${text}`);
  });

  /** Resolves after its first look at the host. Drivers of the same `agent` share a directory, as across a restart. */
  const open = async (settings: object = {}, agent = 'first'): Promise<MachineDriver> => {
    const directory = join(folder, `${agent}, with %h and "quotes"`);
    const driver = await remote.open({ runtime }, { ...host.settings, ...settings, directory });
    if ('refusal' in driver) throw new Error(driver.refusal);
    drivers.push(driver);
    await until('the first look', () => !driver.remoteStatus().problem?.includes('not answered yet'));
    return driver;
  };
  const specOf = (fields: Partial<MachineSpec> = {}): MachineSpec => ({
    id: randomUUID(),
    vcpus: 1,
    memoryMiB: 64,
    disks: [{ id: 'root', source: { kind: 'image', baseFile, baseFormat: 'raw', sizeBytes: 8 * MiB } }],
    nics: [nicOn('lab', 0)],
    configDrive: Buffer.alloc(4096, 'config'),
    ...fields,
  });

  return {
    host,
    folder,
    runtime,
    image,
    open,
    specOf,
    async boot(driver: MachineDriver, fields: Partial<MachineSpec> = {}): Promise<string> {
      const { id } = await driver.define(specOf(fields), never);
      await driver.setPower(id, 'running');
      return id;
    },
    async fails(work: Promise<unknown>, expected: { code: string; message?: RegExp }) {
      said.push(await t.throwsAsync(work, expected));
    },
  };
};
