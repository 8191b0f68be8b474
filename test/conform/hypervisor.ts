/**
 * What every hypervisor driver does, and what each declares beyond that. Boots are slow, so the tests take one machine
 * through its life, in order. A test's title begins with its row of the feature matrix.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createWriteStream, existsSync } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import test, { type ExecutionContext } from 'ava';
import { defaultUserNic } from '../../agent/hypervisor/devices.ts';
import { featuresOf } from '../../agent/hypervisor/features.ts';
import { buildIso } from '../../agent/hypervisor/iso9660.ts';
import type { Hypervisor, MachineDriver, MachineSpec, Nic } from '../../agent/hypervisor/port.ts';
import { MiB } from '../../proto/units.ts';
import { skipMarks } from '../hypervisors/tap.ts';
import { until } from '../until.ts';

export interface HypervisorSubject {
  /** A driver over this folder; called again it is the next agent's. */
  open(directory: string): MachineDriver | Promise<MachineDriver>;
  /** A fresh folder, given back by the teardown. */
  directory(t: Pick<ExecutionContext, 'teardown'>): string;
  readonly baseFile: string;
  /** Of the image and of snapshots. Default qcow2. */
  readonly baseFormat?: 'raw';
  /** Default: user-mode networking. */
  nic?(index: number): Nic;
  /** False for a simulator that boots nothing. */
  readonly runsGuests?: boolean;
  /** Its guest only pretends to boot, and has no shell and no disk content. */
  readonly isModel?: boolean;
  /** The serial log, for a driver that has no `readConsole`. */
  guestOutput?(id: string): Promise<string>;
  /** Throws unless the machine is connected to the network of its first NIC. */
  checkNetwork?(driver: MachineDriver, id: string): Promise<void>;
}

export const consoleOf = async (driver: Hypervisor, id: string): Promise<string> =>
  Buffer.from(await driver.readConsole(id, MiB)).toString('latin1');

/** The second line shows what an earlier guest has left on the disk. */
const userData = (name: string): string =>
  `#!/bin/sh\necho told by user data\ncat /root/guests; echo "was here: ${name}" >> /root/guests; sync\n`;

const configFilesOf = (uuid: string, hostname: string) => ({
  'openstack/latest/meta_data.json': JSON.stringify({
    uuid,
    hostname,
    public_keys: { k: 'ssh-ed25519 AAAAC3Nz suite@test' },
  }),
  'openstack/latest/user_data': userData(hostname),
});

export const specOf = (id: string, baseFile: string, name: string): MachineSpec => {
  const files = Object.entries(configFilesOf(id, name)).map(([path, text]) => ({
    path,
    bytes: Buffer.from(text),
  }));
  return {
    id,
    vcpus: 1,
    memoryMiB: 128,
    disks: [{ id: 'root', source: { kind: 'image', baseFile, baseFormat: 'qcow2', sizeBytes: 128 * MiB } }],
    nics: [defaultUserNic('52:54:00:01:02:03', name)],
    configDrive: buildIso('config-2', files, Date.now()),
  };
};

export const blankDisk = (id: string) => ({ id, source: { kind: 'blank', sizeBytes: 8 * MiB } }) as const;

/** Attaches and detaches a disk and a NIC, each call twice. */
const proveDevices = async (t: ExecutionContext, driver: Hypervisor, id: string) => {
  const before = await driver.definition(id);
  const ids = (machine: typeof before) =>
    [machine?.disks, machine?.nics].map((list) => list?.map((device) => device.id));
  const disk = blankDisk('data');
  const nic = { ...defaultUserNic('52:54:00:01:02:04', 'x'), id: 'second' };
  for (const device of [disk, nic, disk, nic]) await driver.attach(id, device);
  t.deepEqual(ids(await driver.definition(id)), [
    ['root', 'data'],
    ['default', 'second'],
  ]);
  for (const device of [disk, nic, disk, nic]) await driver.detach(id, device.id);
  await t.throwsAsync(driver.detach(id, 'root'), { code: 'CONFLICT' });
  await t.throwsAsync(driver.attach(id, blankDisk('../x,y')), { message: /not a valid device id/ });
  await t.throwsAsync(driver.attach(id, { ...nic, link: { kind: 'fabric', networkId: id } }), {
    code: 'CONFLICT',
  });
  await t.throwsAsync(driver.attach(randomUUID(), disk), { code: 'NOT_FOUND' });
  t.deepEqual(ids(await driver.definition(id)), ids(before));
};

const { signal } = new AbortController();

/** For states that take a call to another process or host to see. */
const slowly = { everyMs: 200 };

const openWorld = async (subject: HypervisorSubject) => {
  const teardowns = [];
  const folder = subject.directory({ teardown: (work) => teardowns.push(work) });
  const driver = await subject.open(folder);
  const world = {
    ...{ subject, folder, driver, id: randomUUID(), boots: 0 },
    async close() {
      const works = teardowns.splice(0).toReversed();
      if (works.length > 0) await world.driver.close();
      for (const work of works) await work();
    },
    seesGuests: subject.runsGuests !== false && Boolean(driver.readConsole ?? subject.guestOutput),
    spec(id, name, baseFile = subject.baseFile) {
      const spec = specOf(id, baseFile, name);
      const [{ source }] = spec.disks;
      return {
        ...spec,
        disks: [{ id: 'root', source: { ...source, baseFormat: subject.baseFormat ?? 'qcow2' } }],
        ...(subject.nic && { nics: name === 'first-guest' ? [subject.nic(0)] : [] }),
        ...(driver.capabilities.takesConfigFiles && { configFiles: configFilesOf(id, name) }),
      };
    },
    output: (id = world.id) => (driver.readConsole ? consoleOf(world.driver, id) : subject.guestOutput(id)),
    untilConsole: (what, holds, id = world.id) =>
      until(what, slowly, async () => holds(await world.output(id))).catch(async ({ message }) => {
        throw new Error(`${message}. The console ends with: ${(await world.output(id)).slice(-2_000)}`);
      }),
    untilOutput: (wanted, id) => world.untilConsole(wanted, (text) => text.includes(wanted), id),
    async untilNextBoot() {
      world.boots += 1;
      const count = (text) => text.match(/shoal-guest: ready \S+ first-guest/g)?.length;
      if (world.seesGuests)
        await world.untilConsole(`boot ${world.boots}`, (text) => count(text) >= world.boots);
    },
    untilPower: (power) => until(power, slowly, async () => (await world.driver.power(world.id)) === power),
    /** Types a command into the guest's root shell, until it has taken it. */
    async type(command) {
      const serial = await world.driver.openConsole(world.id, 'serial');
      const mark = randomUUID().slice(0, 8);
      let text = '';
      serial.on('data', (bytes) => (text += bytes));
      await until('a prompt', slowly, () => text.includes('# ') || void serial.write('\n'));
      serial.write(`echo ${mark}'' taken; ${command}\n`);
      await until('its answer', () => text.includes(`${mark} taken`));
      serial.destroy();
    },
  };
  return world;
};

const seesGuests = (world) => world.seesGuests;
const hasShell = ({ seesGuests, subject, driver }) =>
  seesGuests && !subject.isModel && driver.capabilities.consoles.includes('serial');

/** Each check has a title, the work, and optionally the feature that it needs and whether the set-up can show it. */
const checks = [
  {
    title: 'create: a defined machine is stopped, and defining it again changes nothing',
    async run(t, { driver, id, spec }) {
      t.is(await driver.power(id), undefined);
      await t.throwsAsync(driver.setPower(id, 'running'), { code: 'NOT_FOUND' });
      const first = spec(id, 'first-guest');
      t.like(await driver.define(first, signal), { id, hasConfigDrive: true });
      t.like(await driver.define({ ...first, configDrive: 'keep' }, signal), { id, hasConfigDrive: true });
      t.is(await driver.power(id), 'stopped');
      await t.throwsAsync(driver.setPower(id, 'paused'), { message: /Cannot pause/ });
    },
  },
  {
    title: 'capacity: the driver reports its host, or shares this one',
    async run(t, { driver }) {
      const isOutside = driver.capabilities.nicLinks.includes('outside');
      t.is(Boolean(driver.remoteStatus), isOutside || driver.name === 'xen');
      if (!driver.remoteStatus) return;
      const room = await until('the capacity', () => driver.remoteStatus().room);
      t.true(
        room.vcpus >= 1 && room.memoryMiB >= 128 && (!isOutside || room.diskGiB >= 1),
        JSON.stringify(room),
      );
    },
  },
  {
    title: 'start: the machine runs, and a second start changes nothing',
    async run(t, { driver, id, untilNextBoot }) {
      await driver.setPower(id, 'running');
      t.is(await driver.power(id), 'running');
      await driver.setPower(id, 'running');
      await untilNextBoot();
    },
  },
  {
    title: 'key and user data: the guest takes both from its config drive',
    canShow: seesGuests,
    async run(t, { id, output, untilOutput }) {
      await untilOutput('user-data exit 0');
      t.regex(await output(), new RegExp(`metadata from config drive, instance ${id}`));
      t.regex(await output(), /key ssh-ed25519 AAAAC3Nz suite@test/);
      t.regex(await output(), /user-data: told by user data/);
    },
  },
  {
    title: 'agent restart: a new driver finds the running machine',
    async run(t, world) {
      await world.driver.close();
      world.driver = await world.subject.open(world.folder);
      t.deepEqual(await world.driver.list(), [world.id]);
      t.is(await world.driver.power(world.id), 'running');
    },
  },
  {
    title: 'networking: the machine is on its network',
    canShow: ({ subject, driver }) => subject.checkNetwork ?? driver.sshPort,
    async run(t, { subject, driver, id }) {
      if (subject.checkNetwork) await t.notThrowsAsync(subject.checkNetwork(driver, id));
      else t.truthy(await driver.sshPort(id));
    },
  },
  {
    title: 'pause: the machine pauses and runs on',
    needs: 'pause',
    async run(t, { driver, id }) {
      for (const power of ['paused', 'paused', 'running']) {
        await driver.setPower(id, power);
        t.is(await driver.power(id), power);
      }
    },
  },
  {
    title: 'console log: it is cut to the length asked for',
    needs: 'consoleLog',
    canShow: seesGuests,
    run: async (t, { driver, id }) => t.is((await driver.readConsole(id, 10)).length, 10),
  },
  {
    title: 'serial console: the guest answers',
    needs: 'serial',
    canShow: seesGuests,
    async run(t, { driver, id }) {
      const stream = await driver.openConsole(id, 'serial');
      stream.write('\n');
      t.regex(String((await once(stream, 'data'))[0]), /./s);
      stream.destroy();
    },
  },
  {
    title: 'VNC console: it speaks RFB',
    needs: 'vnc',
    async run(t, { driver, id }) {
      const stream = await driver.openConsole(id, 'vnc');
      t.regex(String((await once(stream, 'data'))[0]), /^RFB 003/);
      stream.destroy();
    },
  },
  {
    title: 'hot-plug: a running machine takes and gives up a disk and a NIC',
    needs: 'hotPlug',
    async run(t, { driver, id }) {
      await proveDevices(t, driver, id);
      await proveDevices(t, driver, id);
    },
  },
  {
    title: 'diagnostics: they count each vCPU',
    needs: 'diagnostics',
    run: async (t, { driver, id }) => t.is((await driver.diagnose(id)).cpuSeconds.length, 1),
  },
  {
    title: 'snapshot: a new machine boots from it, with the files of the first',
    needs: 'snapshot',
    canShow: ({ subject, seesGuests }) => seesGuests && !subject.isModel,
    async run(t, { driver, id, folder, spec, output, untilOutput }) {
      const [file, copyId] = [`${folder}/snapshot`, randomUUID()];
      await pipeline(driver.exportDisk(id, 'root', signal), createWriteStream(file));
      t.is(await driver.power(id), 'running');
      t.teardown(() => driver.destroy(copyId));
      await driver.define(spec(copyId, 'copy', file), signal);
      await driver.setPower(copyId, 'running');
      await untilOutput('user-data exit', copyId);
      t.regex(await output(copyId), /was here: first-guest/);
    },
  },
  {
    title: 'suspend: the machine stops, and comes back without a boot',
    needs: 'suspend',
    async run(t, { driver, id }) {
      await driver.suspend(id, signal);
      t.is(await driver.power(id), 'stopped');
      await driver.restore(id, signal);
      t.not(await driver.power(id), 'stopped');
      await driver.setPower(id, 'running');
      t.is(await driver.power(id), 'running');
    },
  },
  {
    title: 'stop: the guest shuts down when it is asked to',
    async run(t, { driver, id, seesGuests }) {
      const [begun, graceMs] = [Date.now(), seesGuests ? 240_000 : 1_000];
      await driver.setPower(id, 'stopped', { graceMs });
      if (seesGuests) t.true(Date.now() - begun < graceMs, 'the guest heard the request');
      t.is(await driver.power(id), 'stopped');
      await driver.setPower(id, 'stopped');
      for (const kind of driver.capabilities.consoles)
        await t.throwsAsync(driver.openConsole(id, kind), { code: 'CONFLICT' });
      t.is(await driver.sshPort?.(id), undefined);
      if (driver.attach) await proveDevices(t, driver, id);
    },
  },
  {
    title: 'reboot: the machine boots again from its disk',
    async run(t, { driver, id, untilNextBoot }) {
      await driver.setPower(id, 'running');
      await untilNextBoot();
      t.is(await driver.power(id), 'running');
    },
  },
  {
    title: 'state: a guest that reboots itself runs on, and one that powers off is reported',
    canShow: hasShell,
    async run(t, { driver, id, type, untilNextBoot, untilPower, subject }) {
      await type('reboot');
      await untilNextBoot();
      t.is(await driver.power(id), 'running');
      await subject.checkNetwork?.(driver, id);
      const told = [];
      t.teardown(driver.onChange((changed) => told.push(changed)));
      await type('poweroff');
      await untilPower('off');
      await until('the word of its end', () => told.includes(id));
      await driver.setPower(id, 'running');
      t.is(await driver.power(id), 'running');
    },
  },
  {
    title: 'delete: nothing of a running machine is left',
    async run(t, { driver, id, folder }) {
      await driver.destroy(id);
      t.deepEqual(await driver.list(), []);
      t.is(await driver.power(id), undefined);
      await driver.destroy(id);
      t.false(existsSync(`${folder}/${id}`));
    },
  },
  {
    title: 'create: a half-made machine is found, made whole or removed',
    async run(t, { driver, subject, spec, close }) {
      t.teardown(close);
      const id = randomUUID();
      await t.throwsAsync(driver.define(spec(id, 'x', `${subject.baseFile}.missing`), signal), {
        message: /Cannot make the disk/,
      });
      t.deepEqual(await driver.list(), [id]);
      t.is(await driver.power(id), undefined);
      await driver.define(spec(id, 'x'), signal);
      await driver.setPower(id, 'running');
      await driver.setPower(id, 'stopped');
      t.is(await driver.power(id), 'stopped');
      await driver.destroy(id);
      t.deepEqual(await driver.list(), []);
      await t.throwsAsync(driver.power('../escape'), { message: /UUID/ });
    },
  },
];

/** Await it before you declare other tests: it opens the driver first, because ava cannot skip a test that has begun. */
export const proveHypervisor = async (name: string, subject: HypervisorSubject): Promise<void> => {
  const world = await openWorld(subject);
  const { driver } = world;
  const features = [...featuresOf(driver), ...(driver.capabilities.hotPlug.length > 0 ? ['hotPlug'] : [])];
  test.after.always(world.close);
  for (const { title, needs, canShow, run } of checks) {
    const mark = needs && !features.includes(needs) ? 'absent' : canShow && !canShow(world) && 'unseen';
    if (mark) test.serial.skip(`${name}: ${title} (${skipMarks[mark]})`, () => {});
    else test.serial(`${name}: ${title}`, (t) => run(t, world));
  }
};
