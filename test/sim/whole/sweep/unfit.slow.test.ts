/** What the sweep's laws leave open: who is blamed, what the errors say, and that other guests are left alone. */
import test from 'ava';
import { openDrivers } from '../../../../agent/hypervisor/registry.ts';
import { ShoalError } from '../../../../proto/error.ts';
import { secondMs } from '../../../../proto/units.ts';
import { fakeHypervisor } from '../../../fake/hypervisor.ts';
import { check } from '../cloud.ts';
import { runsOn } from '../guests.ts';
import { admin } from '../site.ts';
import { compute, must } from '../tenants.ts';
import { hostOf } from '../workload/servers.ts';
import { simulate } from './run.ts';
import { openSeam } from './seams.ts';
import { openTrio } from './trio.ts';

/** `prepare` runs before the agents start, and `direct` gets its result. */
const story = (title, direct, prepare = (_cloud) => {}) =>
  test.serial(`unfit host: ${title}`, async (t) => {
    const violation = await simulate(async (cloud) => {
      const prepared = prepare(cloud);
      const trio = await openTrio(cloud);
      const findings = async (code) => (await trio.health()).details.filter((found) => found.code === code);
      const untilFound = (code) => trio.until(`no ${code}`, async () => (await findings(code))[0]);
      await direct(t, { ...trio, cloud, prepared, findings, untilFound });
    });
    t.is(violation, undefined);
  });

const qemuOn =
  (...names) =>
  (cloud) =>
    names.map((name) => openSeam(cloud, name, 'program qemu', 'fails'));
const breakAll = (seams) => seams.map((seam) => seam.break());

/** Returns a set to which a test adds `HOST STEP` for the steps that fail for servers, and not for the trial. */
const failingSteps = (cloud) => {
  const failing = new Set();
  cloud.onHypervisor.push((qemu, box) => {
    const { onStep } = qemu;
    qemu.onStep = async (step, id) => {
      await onStep(step, id);
      if (id !== 'trial' && failing.has(`${box.name} ${step}`)) throw new ShoalError('INTERNAL', 'No');
    };
  });
  return failing;
};

const keepRunning = async (cloud, box, id) => {
  for (; ; await cloud.sleep(secondMs / 4)) check(runsOn(box, id), 'Kept', `server ${id} is frozen or gone`);
};

story(
  'with a broken QEMU it is named with the cause, keeps its guests, and holds up no maintenance',
  async (t, { cloud, prepared, victim, witness, third, own, far, create, untilFound, until, show }) => {
    void cloud.spawn(keepRunning(cloud, victim, own));
    breakAll(prepared);
    t.not(hostOf(cloud, await create()), victim);
    t.like(await untilFound('HOST_SICK'), { reason: 'STARTS_FAILING', subject: { name: victim.name } });
    t.regex((await untilFound('HOST_SICK')).text, /cannot .*qemu is broken/);
    t.is((await cloud.site.operate('PATCH', `/hosts/${third.name}`, { maintenance: true })).status, 204);
    await until('the server stays', () => hostOf(cloud, far) === witness);
    t.is((await show(own)).status, 'ACTIVE');
  },
  qemuOn('a1'),
);

story(
  'with a broken swtpm or mke2fs it is named, takes no server with a TPM, and takes the others',
  async (t, { cloud, prepared, victim, create, untilFound, until }) => {
    const flavor = { id: 'tpm', name: 'tpm', ram: 64, vcpus: 1, disk: 1 };
    await must(cloud, 'POST', `${compute}/flavors`, { flavor });
    const extra_specs = { 'hw:tpm_version': '2.0' };
    await must(cloud, 'POST', `${compute}/flavors/tpm/os-extra_specs`, { extra_specs });
    breakAll(prepared);
    t.like(await untilFound('HOST_SICK'), { reason: 'STARTS_FAILING', subject: { name: victim.name } });
    const both = /with a TPM: .*swtpm is broken.*with an ephemeral disk: .*mke2fs is broken/;
    await until('one is not named', async () => both.test((await untilFound('HOST_SICK')).text));
    await cloud.sleep(10 * secondMs);
    t.not(hostOf(cloud, await create({ flavorRef: 'tpm' })), victim);
    t.is(hostOf(cloud, await create({ host: victim.name })), victim);
    for (const seam of prepared) seam.repair();
    await cloud.site.untilGreen();
    await cloud.sleep(10 * secondMs);
    t.is(hostOf(cloud, await create({ flavorRef: 'tpm', host: victim.name })), victim);
  },
  (cloud) => ['swtpm', 'mke2fs'].map((name) => openSeam(cloud, 'a1', `program ${name}`, 'fails')),
);

story(
  'a request for that very host goes nowhere else, and its error names the host',
  async (t, { prepared, victim, far, request, act, untilStatus }) => {
    breakAll(prepared);
    const { fault } = await untilStatus(await request({ host: victim.name }), 'ERROR');
    t.regex(fault.message, /Host a1 cannot .*qemu is broken/);
    const migration = { 'os-migrateLive': { host: victim.name, block_migration: 'auto' } };
    await t.throwsAsync(act(far, migration), { message: /Host a1 cannot .*qemu is broken/ });
  },
  qemuOn('a1'),
);

story(
  'if no host can start a server, it is in ERROR and named, and runs after the first repair',
  async (t, { prepared, witness, own, crash, untilFound, untilRuns, show }) => {
    breakAll(prepared);
    crash(own);
    t.is((await untilFound('SERVER_DOWN')).subject.id, own);
    const { status, fault } = await show(own);
    t.is(status, 'ERROR');
    t.regex(fault.message, /Host a2 cannot .*Host a1 cannot/);
    prepared[1].repair();
    t.is(await untilRuns(own), witness);
  },
  qemuOn('a1', 'a2', 'a3'),
);

story(
  'a server that fails on one host tries another, and one that fails on all blames none',
  async (
    t,
    { cloud, prepared, victim, own, create, request, crash, untilRuns, untilStatus, untilFound, findings },
  ) => {
    prepared.add('a1 running');
    t.not(hostOf(cloud, await create()), victim);
    crash(own);
    t.not(await untilRuns(own), victim);
    prepared.add('a2 running').add('a3 running');
    const everywhere = /^No \(on host a.\); No \(on host a.\); No \(on host a.\)$/;
    t.regex((await untilStatus(await request({}), 'ERROR')).fault.message, everywhere);
    crash(own);
    t.regex((await untilStatus(own, 'ERROR')).fault.message, everywhere);
    t.is((await untilFound('SERVER_DOWN')).subject.id, own);
    t.deepEqual(await findings('HOST_SICK'), []);
  },
  failingSteps,
);

story(
  'a server whose creation has failed is no finding',
  async (t, { cloud, prepared, victim, request, untilStatus, findings }) => {
    prepared.add('a1 define');
    const id = await request({ host: victim.name, networks: 'none' });
    t.is((await untilStatus(id, 'ERROR'))['OS-EXT-SRV-ATTR:host'], null);
    await cloud.sleep(60 * secondMs);
    t.deepEqual(await findings('SERVER_DOWN'), []);
  },
  failingSteps,
);

story(
  'an agent that starts with a broken dnsmasq starts no server without its network, and recovers',
  async (t, { cloud, prepared, victim, create, untilFound, untilAllRun }) => {
    const pinned = await create({ host: victim.name, metadata: { 'shoal:failover': 'false' } });
    prepared.break();
    victim.cutPower();
    victim.powerOn();
    t.regex((await untilFound('HOST_SICK')).text, /cannot connect servers .*dnsmasq/);
    t.is((await untilFound('SERVER_DOWN')).subject.id, pinned);
    t.not(hostOf(cloud, await create()), victim);
    prepared.repair();
    await untilAllRun();
    t.is(hostOf(cloud, pinned), victim);
    await cloud.site.untilGreen();
  },
  (cloud) => openSeam(cloud, 'a1', 'program dnsmasq', 'fails'),
);

story(
  'a host that has never had a data plane is named if its dnsmasq is broken',
  async (t, { prepared, victim, untilFound }) => {
    prepared.break();
    victim.cutPower();
    victim.files.delete('/data/network.json');
    victim.powerOn();
    const found = await untilFound('NETWORK_PROBLEM');
    t.like(found, { reason: 'DATA_PLANE_UNAVAILABLE', subject: { name: victim.name } });
    t.regex(found.text, /dnsmasq/);
  },
  (cloud) => openSeam(cloud, 'a1', 'program dnsmasq', 'fails'),
);

story(
  'a server that has opted out can be evacuated once its start has failed',
  async (t, { prepared, victim, create, crash, act, untilStatus, untilFound, untilRuns }) => {
    const pinned = await create({ host: victim.name, metadata: { 'shoal:failover': 'false' } });
    breakAll(prepared);
    await untilFound('HOST_SICK');
    await t.throwsAsync(act(pinned, { evacuate: {} }), { message: /still in use/ });
    crash(pinned);
    await untilStatus(pinned, 'ERROR');
    await act(pinned, { evacuate: {} });
    t.not(await untilRuns(pinned), victim);
  },
  qemuOn('a1'),
);

story(
  'it keeps the memory of a suspended server that it cannot resume',
  async (t, { cloud, prepared, victim, own, act, untilStatus, untilFound, untilRuns }) => {
    await act(own, { suspend: null });
    await untilStatus(own, 'SUSPENDED');
    breakAll(prepared);
    await act(own, { resume: null });
    await untilFound('HOST_SICK');
    await untilStatus(own, 'SUSPENDED');
    prepared[0].repair();
    await cloud.site.untilGreen();
    await act(own, { resume: null });
    t.deepEqual([await untilRuns(own), cloud.boots.get(own)], [victim, 1]);
  },
  qemuOn('a1'),
);

story(
  'a server that may not leave waits in ERROR, and starts after the repair',
  async (t, { prepared, victim, create, crash, untilStatus, untilRuns }) => {
    const pinned = await create({ host: victim.name, metadata: { 'shoal:failover': 'false' } });
    breakAll(prepared);
    crash(pinned);
    t.regex((await untilStatus(pinned, 'ERROR')).fault.message, /^Host a1 cannot .*qemu is broken/);
    prepared[0].repair();
    t.is(await untilRuns(pinned), victim);
  },
  qemuOn('a1'),
);

story(
  'a maintenance asks a target that has failed last',
  async (t, { cloud, prepared, witness, third, far, until }) => {
    prepared.add('a1 twin');
    t.is((await cloud.site.operate('PATCH', `/hosts/${third.name}`, { maintenance: true })).status, 204);
    await until('the server stays', () => hostOf(cloud, far) === witness, 30 * secondMs);
  },
  failingSteps,
);

story('with /run full its servers leave, and it takes none until it can write a permit', async (t, scene) => {
  const { cloud, victim, own, untilFound, untilRuns, findings } = scene;
  victim.ailments.isRunFull = true;
  t.regex((await untilFound('HOST_SICK')).text, /cannot renew the permits .*ENOSPC/);
  t.not(await untilRuns(own), victim);
  await cloud.sleep(60 * secondMs);
  t.deepEqual([victim.machines.size, (await findings('HOST_SICK')).length], [0, 1]);
  victim.ailments.isRunFull = false;
  await cloud.site.untilGreen();
});

story('a build that meets a full /run goes on elsewhere, or fails with the cause', async (t, scene) => {
  const { victim, create, request, untilStatus, cloud } = scene;
  victim.ailments.isRunFull = true;
  const [free, named] = await Promise.all([create(), request({ host: victim.name })]);
  t.not(hostOf(cloud, free), victim);
  t.regex((await untilStatus(named, 'ERROR')).fault.message, /Host a1 cannot renew the permits/);
});

story(
  'a sick one gives servers away without freezing a guest that must stay',
  async (t, { cloud, prepared, victim, own, create, act, untilStatus, untilRuns, until, show }) => {
    const pinned = await create({ host: victim.name, metadata: { 'shoal:failover': 'false' } });
    const stopped = await create({ host: victim.name });
    await act(stopped, { 'shoal-powerOff': null });
    await untilStatus(stopped, 'SHUTOFF');
    void cloud.spawn(keepRunning(cloud, victim, pinned));
    prepared.break();
    await until('a server stays', () => !victim.machines.has(own) && !victim.machines.has(stopped));
    t.not(await untilRuns(own), victim);
    await cloud.sleep(60 * secondMs);
    t.is((await show(stopped)).status, 'SHUTOFF');
  },
  (cloud) => openSeam(cloud, 'a1', 'programs.run', 'fails'),
);

story(
  'a sick one whose steps hang gives a guest away, and freezes no other',
  async (t, { cloud, prepared, victim, own, create, untilRuns, until }) => {
    const pinned = await create({ host: victim.name, metadata: { 'shoal:failover': 'false' } });
    void cloud.spawn(keepRunning(cloud, victim, pinned));
    prepared.hang = { id: own, ...Promise.withResolvers() };
    await until('no step hangs', () => prepared.hang.isMet);
    prepared.seam.break();
    await until('the server stays', () => ![victim, undefined].includes(hostOf(cloud, own)), 90 * secondMs);
    t.not(await untilRuns(own), victim);
    // The step goes on with the record that it has read, in which the server is still here.
    prepared.seam.repair();
    await cloud.sleep(20 * secondMs);
    prepared.hang.resolve();
    await until('its machine stays', () => !victim.machines.has(own));
    await cloud.site.untilGreen();
  },
  (cloud) => {
    const held = { seam: openSeam(cloud, 'a1', 'programs.run', 'fails') };
    cloud.onHypervisor.push((qemu, box) => {
      const { definition } = qemu;
      // As a read from a hung disk.
      qemu.definition = async (id) => {
        const isStep = /copy-check/.test(new Error().stack);
        if (box.name === 'a1' && id === held.hang?.id && isStep)
          await Object.assign(held.hang, { isMet: true }).promise;
        return definition(id);
      };
    });
    return held;
  },
);

story(
  'one that cannot start containers is named, passes them on, takes other servers, and recovers',
  async (t, { cloud, prepared, victim, create, request, untilStatus, untilFound }) => {
    const image = { name: 'root', disk_format: 'raw', container_format: 'bare', hypervisor_type: 'lxc' };
    const { id: imageRef } = await must(cloud, 'POST', '/image/v2/images', image);
    const headers = { 'content-type': 'application/octet-stream' };
    await cloud.site.call(admin, 'PUT', `/image/v2/images/${imageRef}/file`, 'files', { headers });
    await must(cloud, 'POST', `${compute}/flavors`, {
      flavor: { id: 'plain', name: 'plain', ram: 64, vcpus: 1, disk: 1 },
    });
    const hostFor = async (fields) =>
      (await untilStatus(await request({ imageRef, flavorRef: 'plain', ...fields }), 'ACTIVE'))[
        'OS-EXT-SRV-ATTR:host'
      ];
    prepared.add(victim.name);
    t.not(await hostFor({}), victim.name);
    t.regex((await untilFound('HOST_SICK')).text, /cannot start servers with lxc: lxc-start is broken/);
    await create({ host: victim.name });
    prepared.clear();
    await cloud.site.untilGreen();
    await cloud.sleep(10 * secondMs);
    t.is(await hostFor({ host: victim.name }), victim.name);
  },
  (cloud) => {
    const broken = new Set();
    cloud.onMachine.push(({ hypervisor }, box) => {
      const { openDrivers: openQemu } = hypervisor;
      hypervisor.openDrivers = async (parts, settings) => {
        const tryStart = async () => {
          if (broken.has(box.name)) throw new ShoalError('INTERNAL', 'lxc-start is broken');
        };
        const fake = fakeHypervisor(new Map(), parts.fabric, {
          soon: (work) => parts.runtime.timers.after(0, work),
        });
        const lxc = Object.assign(fake, {
          name: 'lxc',
          tryStart,
          onStep: (step) => step === 'running' && tryStart(),
        });
        const qemu = (await openQemu(parts, settings)).hypervisor.drivers.get('qemu');
        return openDrivers(parts, { ...settings, drivers: { qemu, lxc } });
      };
    });
    return broken;
  },
);

story('a server that was given up after crashes is named until it is stopped', async (t, scene) => {
  const { cloud, own, crash, act, untilRuns, untilFound, until, health } = scene;
  for (let count = 0; count < 4; count++) crash((await untilRuns(own)) && own);
  t.regex((await untilFound('SERVER_DOWN')).text, /again and again/);
  await act(own, { 'os-stop': null });
  await until('no green', async () => (await health()).status === 'green');
  t.is(hostOf(cloud, own), undefined);
});

story(
  'a server of a dead host that no other can start is named',
  async (t, { prepared, third, far, untilFound, until, findings }) => {
    breakAll(prepared);
    await until('two hosts are fit', async () => (await findings('HOST_SICK')).length === 2);
    third.cutPower();
    t.is((await untilFound('SERVER_DOWN')).subject.id, far);
  },
  qemuOn('a1', 'a2'),
);

story(
  'a start that hangs and then goes on runs no second guest',
  async (t, { cloud, prepared, victim, own, crash, untilRuns, findings }) => {
    prepared.gate = Promise.withResolvers();
    crash(own);
    t.not(await untilRuns(own), victim);
    await cloud.sleep(40 * secondMs);
    t.deepEqual(await findings('SERVER_DOWN'), []);
    prepared.gate.resolve();
    await cloud.site.untilGreen();
    t.false(victim.machines.has(own));
  },
  (cloud) => {
    const held = {};
    cloud.onProgram.push((program, box) => program === 'qemu' && box.name === 'a1' && held.gate?.promise);
    return held;
  },
);
