/** A local driver's servers through the API of real agents, on one tenant network with a QEMU server. */
import { readFileSync } from 'node:fs';
import test from 'ava';
import { allPids, argumentsOf } from '../../agent/fabric/system/processes.ts';
import { run } from '../../cli/guest/run.ts';
import { steadyTimers } from '../fake/steady-time.ts';
import { guestImage } from '../guest/guest.ts';
import { startDevCloud } from '../network/dev-cloud.ts';
import { until } from '../until.ts';
import { guestFor } from './guests.ts';

/** `checkConfinement` gets a function that runs a command in the guest, and the guest's server. */
export const proveThroughApi = (name: 'lxc' | 'uml', checkConfinement): void => {
  const world = {};
  test.after.always(() => world.cloud?.stop());
  const act = (body) => world.cloud.nova('POST', `/servers/${world.server.id}/action`, body);
  const ssh = (command) => world.cloud.ssh(world.server, command);
  const untilStatus = (status) =>
    until(status, async () => {
      await steadyTimers.sleep(300);
      const { server } = await world.cloud.nova('GET', `/servers/${world.server.id}`);
      if (server.fault) throw new Error(server.fault.message);
      return server.status === status && server['OS-EXT-STS:task_state'] === null;
    });
  const pings = (from, to) =>
    world.cloud
      .ssh(from, `ping -c 2 -W 2 ${to.addresses[0]} > /dev/null; echo $?`)
      .then((status) => status === '0');

  test.serial(
    `${name}: key and user data: a server made through the API lets its key in by ssh`,
    async (t) => {
      const cloud = await startDevCloud(1);
      world.cloud = cloud;
      const file = await guestFor(name);
      const created = await cloud.shoalOk(
        ...['image', 'create', name, '--file', file, '--disk-format', name === 'lxc' ? 'raw' : 'qcow2'],
        ...['--property', `hypervisor_type=${name}`, '--output', 'json'],
      );
      world.imageRef = JSON.parse(created).id;
      const { flavor } = await cloud.nova('POST', '/flavors', {
        flavor: { name: 'suite', vcpus: 1, ram: 128, disk: 1 },
      });
      const network = await cloud.addNetwork({ cidr: '10.5.0.0/24' });
      const rule = { direction: 'ingress', protocol: 'tcp', port_range_min: 22, port_range_max: 22 };
      const { security_group: sshOnly } = await cloud.neutron('POST', '/security-groups', {
        security_group: { name: 'ssh-only' },
      });
      await cloud.create('security_group_rule', { ...rule, security_group_id: sshOnly.id });
      const add = async (fields) => {
        const server = await cloud.addServer(cloud.hosts[0], network, { flavorRef: flavor.id, ...fields });
        await cloud.nova('POST', `/servers/${server.id}/action`, { addSecurityGroup: { name: 'ssh-only' } });
        return server;
      };
      world.qemu = await add({ name: 'on-qemu', imageRef: await cloud.addImage(await guestImage()) });
      const user_data = btoa('#!/bin/sh\necho from user data > /etc/greeting\n');
      world.server = await add({ name: 'guest', imageRef: world.imageRef, user_data });
      t.is(
        await ssh('until [ -s /etc/greeting ]; do sleep 1; done; hostname; cat /etc/greeting'),
        'guest\nfrom user data',
      );
      // The guest says so only after it has begun to serve ssh.
      await until('the guest is ready', async () => {
        await steadyTimers.sleep(300);
        return (await act({ 'os-getConsoleOutput': {} })).output.includes('shoal-guest: ready');
      });
    },
  );

  test.serial(`${name}: confinement: it is unprivileged, and has the limits of its flavor`, (t) =>
    checkConfinement(t, ssh, world.server),
  );

  test.serial(`${name}: networking: it pings a QEMU server, and its security groups hold`, async (t) => {
    const { server, qemu } = world;
    await world.cloud.ssh(qemu, 'true');
    t.true(await pings(server, qemu));
    t.true(await pings(qemu, server));
    t.regex(
      await ssh('curl -s http://169.254.169.254/openstack/latest/meta_data.json'),
      new RegExp(server.id),
    );
    await act({ removeSecurityGroup: { name: 'default' } });
    await until('the ping is dropped', async () => !(await pings(qemu, server)));
    await act({ addSecurityGroup: { name: 'default' } });
    await until('the ping passes', () => pings(qemu, server));
  });

  test.serial(`${name}: agent restart: the guest runs on, and the next agent controls it`, async (t) => {
    await ssh('echo in memory > /tmp/mark');
    await world.cloud.shoalOk('dev', 'kill', world.cloud.hosts[0].name);
    await world.cloud.shoalOk('dev', 'start', world.cloud.hosts[0].name);
    await until('the pause is accepted', () =>
      act({ pause: null }).then(
        () => true,
        () => steadyTimers.sleep(300),
      ),
    );
    await untilStatus('PAUSED');
    await act({ unpause: null });
    await untilStatus('ACTIVE');
    t.is(await ssh('cat /tmp/mark'), 'in memory');
  });

  test.serial(
    `${name}: reboot: it keeps its disk and its address, and the API refuses what it lacks`,
    async (t) => {
      await t.throwsAsync(act({ suspend: null }), { message: /400.*does not support suspending/ });
      await act({ reboot: { type: 'SOFT' } });
      await untilStatus('ACTIVE');
      t.is(await ssh('cat /etc/greeting; ls /tmp'), 'from user data');
      t.true(await pings(world.server, world.qemu));
    },
  );

  test.serial(`${name}: snapshot: a rebuild from it brings its files back`, async (t) => {
    await ssh('echo before > file; sync');
    await act({ createImage: { name: 'copy' } });
    await untilStatus('ACTIVE');
    await ssh('echo after > file');
    const { images } = await world.cloud.nova('GET', '/images?name=copy');
    await act({ rebuild: { imageRef: images[0].id } });
    await untilStatus('ACTIVE');
    t.is(await ssh('cat file'), 'before');
  });

  test.serial(`${name}: delete: no process, mount or cgroup is left`, async (t) => {
    const { cloud, server } = world;
    await cloud.nova('DELETE', `/servers/${server.id}`);
    await until('it is gone', () =>
      cloud.nova('GET', `/servers/${server.id}`).then(
        () => steadyTimers.sleep(300),
        () => true,
      ),
    );
    t.deepEqual(
      allPids().filter((pid) => argumentsOf(pid).includes(server.id)),
      [],
    );
    t.false(readFileSync('/proc/mounts', 'utf8').includes(server.id));
    t.is(await run('find', ['/sys/fs/cgroup', '-ignore_readdir_race', '-name', `*${server.id}*`]), '');
    await until('its loop device is free', async () => !(await run('losetup', ['-a'])).includes(server.id));
  });
};
