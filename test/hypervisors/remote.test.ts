/** What can be checked of the remote drivers without a host. The rest is in `test/hypervisors/`. */
import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { Value } from 'typebox/value';
import { driverNames, kinds } from '../../agent/hypervisor/kinds.ts';
import { openDrivers } from '../../agent/hypervisor/registry.ts';
import { HypervisorSettings } from '../../agent/hypervisor/settings.ts';
import { parseXml } from '../../agent/object/s3/xml-reader.ts';
import { type ErrorCode, errorTable, ShoalError } from '../../proto/error.ts';
import { GiB, MiB } from '../../proto/units.ts';
import { fakeRuntime } from '../fake/http.ts';
import { takePorts } from '../ports.ts';

const names = ['esx', 'xenserver', 'hyperv'];
const exampleOf = (name: string) => {
  const page = readFileSync(join(import.meta.dirname, `../../docs/operate/hypervisors/${name}.md`), 'utf8');
  return JSON.parse(`{${/```json(.*?)```/s.exec(page)[1]}}`).hypervisors[name];
};

test.serial(
  "remote drivers: a driver's code loads only when it is configured, and opens without its host",
  async (t) => {
    const loaded = new Set();
    registerHooks({
      load(url, context, next) {
        loaded.add(/hypervisor\/(esx|xenserver|hyperv)\//.exec(url)?.[1]);
        return next(url, context);
      },
    });
    const directory = mkdtempSync(join(tmpdir(), 'shoal-remote-'));
    t.teardown(() => rmSync(directory, { recursive: true }));
    const nowhere = { address: '127.0.0.1', port: await takePorts() };
    const disabled = ['qemu', 'lxc', 'uml', 'xen'];
    for (const [index, name] of names.entries()) {
      const hypervisors = { disabled, [name]: { ...exampleOf(name), ...nowhere } };
      const { hypervisor } = await openDrivers({ runtime: fakeRuntime() }, { directory, hypervisors });
      t.deepEqual([...hypervisor.drivers.keys()], [name]);
      await hypervisor.close();
      t.deepEqual([...loaded].filter(Boolean), names.slice(0, index + 1));
    }
  },
);

test('drivers: the machines of each driver that is missing are reported until they are gone', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-remote-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const settings = { directory, hypervisors: { disabled: [...driverNames] } };
  const problems = async () => (await openDrivers({ runtime: fakeRuntime() }, settings)).problems;
  for (const name of driverNames) {
    const machine = join(directory, name === 'qemu' ? 'machines' : `machines-${name}`, randomUUID());
    mkdirSync(machine, { recursive: true });
    t.regex(
      (await problems()).join(),
      new RegExp(`^Without its ${kinds[name].title} driver .* may still run`),
    );
    rmSync(machine, { recursive: true });
    t.deepEqual(await problems(), []);
  }
});

test('drivers: a machine cannot be removed while its driver is missing, unless its folder is deleted', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-remote-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const disabled = driverNames.filter((name) => name !== 'esx');
  const esx = { ...exampleOf('esx'), address: '127.0.0.1', port: await takePorts() };
  const { hypervisor } = await openDrivers(
    { runtime: fakeRuntime() },
    { directory, hypervisors: { disabled, esx } },
  );
  t.teardown(hypervisor.close);
  for (const name of disabled) {
    const id = randomUUID();
    const machine = join(directory, name === 'qemu' ? 'machines' : `machines-${name}`, id);
    mkdirSync(machine, { recursive: true });
    await t.throwsAsync(hypervisor.destroy(id), { message: `This host has no ${kinds[name].title} driver` });
    rmSync(machine, { recursive: true });
    await t.notThrowsAsync(hypervisor.destroy(id));
  }
});

test.serial(
  'esx: a VM that waits for an answer does not count as running, and its neighbour does',
  async (t) => {
    const { powersOf } = await import('../../agent/hypervisor/esx/inventory.ts');
    const machines = ['asks', 'runs'].map((name) => ({ id: name, token: name, name }));
    const valuesOf = (name: string) => ({
      'config.instanceUuid': name,
      'summary.config.vmPathName': `[ds] ${name}/${name}.vmx`,
      'runtime.powerState': 'poweredOn',
      ...(name === 'asks' && { 'runtime.question': '<id>1</id><text>The disk\nis full.</text>' }),
    });
    const readLinked = async (_host, _link, _type, paths: string[]) =>
      machines.map(({ name }) => ({
        properties: new Map(
          Object.entries(valuesOf(name))
            .filter(([path]) => paths.includes(path))
            .map(([path, value]) => [path, parseXml(`<val>${value}</val>`)]),
        ),
      }));
    const [asks, runs] = await powersOf(
      { readLinked },
      {},
      { datastore: 'ds' },
      machines,
      AbortSignal.any([]),
    );
    t.like(asks, {
      code: 'UNREACHABLE',
      message: 'The ESX host holds asks until its question is answered there: The disk is full.',
    });
    t.is(runs, 'running');
  },
);

test("remote drivers: the manual's settings are valid, and values that could be more than data are not", (t) => {
  const isValid = (name: string, more: object = {}) =>
    Value.Check(HypervisorSettings, { [name]: { ...exampleOf(name), ...more } });
  for (const name of names) {
    t.true(isValid(name));
    t.true(isValid(name, { address: '2001:db8::1' }));
    for (const address of ['-oProxyCommand=x', 'root:secret@host', 'https://host', 'a b', ''])
      t.false(isValid(name, { address }), address);
  }
  for (const folder of ['D:\\a"b', 'D:\\*', 'D:\\..', 'D:\\a\nrm x', '\\\\server\\share', 'D:\\vms\\'])
    t.false(isValid('hyperv', { folder }), folder);
  for (const hostKey of [undefined, '', 'ssh-ed25519 AAAA\n* ssh-ed25519 BBBB'])
    t.false(isValid('hyperv', { hostKey }));
  t.false(isValid('esx', { datastore: 'a] ../b' }));
  t.false(isValid('esx', { fingerprint: '' }));
});

test("remote drivers: the room is what is free and what shoal's machines hold, up to the total", async (t) => {
  const { roomOf } = await import('../../agent/hypervisor/remote/monitor.ts');
  const usage = {
    cpus: 8,
    memoryBytes: { total: 8192 * MiB, free: 2048 * MiB },
    diskBytes: { total: 100 * GiB, free: 50 * GiB },
  };
  const machine = {
    isStarted: true,
    definition: { memoryMiB: 1024, disks: [{ source: { sizeBytes: 30 * GiB } }] },
  };
  const roomWith = (...held) =>
    roomOf(
      { ...usage, held },
      held.map(() => machine),
    );
  const [thin, large] = [
    { memoryBytes: 100 * MiB, diskBytes: 2 * GiB },
    { memoryBytes: 1100 * MiB, diskBytes: 45 * GiB },
  ];
  for (const room of [roomWith(), roomWith(undefined), roomWith(null, { diskBytes: Number.NaN })])
    t.deepEqual(room, { vcpus: 8, memoryMiB: 1536, diskGiB: 50 });
  t.deepEqual(roomWith(thin, thin), { vcpus: 8, memoryMiB: 1736, diskGiB: 54 });
  t.deepEqual(roomWith(large), { vcpus: 8, memoryMiB: 2560, diskGiB: 80 });
  t.is(roomWith(large, large).diskGiB, 100);
});

test('remote drivers: a VM whose files ESX cannot read holds up no other machine', async (t) => {
  const { findVms, powersOf } = await import('../../agent/hypervisor/esx/inventory.ts');
  const { startMonitor } = await import('../../agent/hypervisor/remote/monitor.ts');
  const machines = ['sound', 'broken'].map((id) => ({ id, name: `shoal-${id}`, token: id }));
  const vmOf = (name: string, more: object) => ({
    properties: new Map(
      Object.entries({ 'summary.config.vmPathName': `[store] ${name}/${name}.vmx`, ...more }).map(
        ([path, text]) => [path, { text }],
      ),
    ),
  });
  const vim = {
    readLinked: async () => [
      vmOf('shoal-sound', { 'config.instanceUuid': 'sound', 'runtime.powerState': 'poweredOn' }),
      vmOf('shoal-broken', { 'runtime.powerState': 'poweredOff' }),
    ],
  };
  const closing = AbortSignal.any([]);
  const monitor = startMonitor(
    {
      runtime: fakeRuntime(),
      host: { powers: (asked) => powersOf(vim, {}, {}, asked, closing) },
      records: { allComplete: () => machines },
      closing,
      onChange: () => undefined,
    },
    'esx',
  );
  t.teardown(() => monitor.stop());
  const unreadable = { code: 'UNREACHABLE', message: /cannot read the files of shoal-broken/ };
  for (const ageMsMax of [0, Number.POSITIVE_INFINITY]) {
    t.is(await monitor.power('sound', ageMsMax), 'running');
    await t.throwsAsync(monitor.power('broken', ageMsMax), unreadable);
  }
  await t.throwsAsync(findVms(vim, {}, {}, machines, closing), unreadable);
});

test('remote drivers: whichever step of a stop fails, only a final refusal costs the guest its power', async (t) => {
  const { setPower } = await import('../../agent/hypervisor/remote/machine.ts');
  /** How a stop ends if a step fails `count` times. The guest needs three readings of its power to shut down. */
  const stopWith = async (
    step: string,
    code: ErrorCode,
    count: number,
    graceMs = 600_000,
  ): Promise<string> => {
    const runtime = fakeRuntime();
    let [failuresLeft, readingsLeft, outcome] = [count, Number.POSITIVE_INFINITY, 'shut down'];
    const attempt = (name: string): void => {
      if (name === step && failuresLeft-- > 0) throw new ShoalError(code, 'No');
    };
    const parts = {
      runtime: {
        ...runtime,
        timers: { ...runtime.timers, sleep: (_, signal) => setImmediate(0, { signal }) },
      },
      records: { getComplete: (id) => ({ id }) },
      monitor: {
        async power() {
          if (Number.isFinite(readingsLeft)) attempt('reading');
          return readingsLeft-- > 0 ? 'running' : 'off';
        },
      },
      host: {
        async shutDown() {
          attempt('request');
          readingsLeft = 3;
        },
        async powerOff() {
          outcome = 'cut';
        },
      },
    };
    return setPower(parts, 'id', 'stopped', { graceMs, signal: AbortSignal.any([]) }).then(
      () => outcome,
      (error) => error.code,
    );
  };
  for (const code of Object.keys(errorTable) as ErrorCode[])
    for (const step of ['request', 'reading'])
      for (const count of [1, 2]) {
        const outcome = await stopWith(step, code, count);
        const what = `${count} times ${code} at the ${step}: ${outcome}`;
        if (step === 'request' && !errorTable[code].retryable && code !== 'NOT_FOUND')
          t.is(outcome, 'cut', what);
        else t.true(['shut down', code].includes(outcome), what);
        if (['BUSY', 'TIMEOUT'].includes(code)) t.is(outcome, 'shut down', what);
      }
  t.is(await stopWith('request', 'BUSY', Number.POSITIVE_INFINITY, 1), 'cut');
});

test('remote drivers: a snapshot for which the host has no room fails for good', async (t) => {
  const { download } = await import('../../agent/hypervisor/remote/machine.ts');
  for (const [given, code] of Object.entries({ NO_CAPACITY: 'CONFLICT', BUSY: 'BUSY' })) {
    const host = { download: () => Promise.reject(new ShoalError(given, 'No')) };
    await t.throwsAsync(download({ host }), { code, message: 'No' });
  }
});

test.serial('hyperv: each state in which the guest does not run is off or paused', async (t) => {
  const { powerOf } = await import('../../agent/hypervisor/hyperv/driver.ts');
  for (const [power, states] of Object.entries({
    off: 'Off OffCritical Hibernated',
    paused: 'Paused PausedCritical Saved SavedCritical FastSaved FastSavedCritical',
    running: 'Running Starting Stopping Reset Saving Pausing Resuming FastSaving ForceShutdown ForceReboot',
  }))
    for (const state of states.split(' ')) t.is(powerOf(state), power, state);
});

test.serial('hyperv: of all its states, those of a guest whose storage fails are a problem', async (t) => {
  const { checkStorage } = await import('../../agent/hypervisor/hyperv/driver.ts');
  const machines = [{ name: 'shoal-one', remoteId: 'one' }];
  const states =
    'Running Off Stopping Saved Paused Starting Reset Saving Pausing Resuming FastSaved FastSaving';
  for (const state of states.split(' ').flatMap((state) => [state, `${state}Critical`])) {
    const check = () => checkStorage(machines, { one: state, foreign: 'PausedCritical' });
    if (['RunningCritical', 'PausedCritical'].includes(state))
      t.throws(check, { message: new RegExp(`shoal-one as ${state}`) });
    else t.notThrows(check);
  }
});
