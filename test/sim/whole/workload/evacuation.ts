/** A server with local disks does not fail over. When its host is sick, it is not shown as running, and the admin evacuates it. */
import { secondMs } from '../../../../proto/units.ts';
import { untilIn } from '../../until.ts';
import { failoverMs } from '../laws/status.ts';
import { admin, isOk } from '../site.ts';
import { compute, must, read } from '../tenants.ts';
import { hostOf } from './servers.ts';

/** Resolves with its id once it runs on `box`. */
export const addLocalServer = async (cloud, box, networks: unknown = 'none') => {
  const id = networks === 'none' ? 'local' : `local-${box.name}`;
  const flavor = { id, name: id, ram: 128, vcpus: 1, disk: 1 };
  await must(cloud, 'POST', `${compute}/flavors`, { flavor });
  await must(cloud, 'POST', `${compute}/flavors/${id}/os-extra_specs`, {
    extra_specs: { 'shoal:root_disk': 'local' },
  });
  const { server } = await must(cloud, 'POST', `${compute}/servers`, {
    server: { name: 'pet', imageRef: cloud.imageId, flavorRef: id, networks, host: box.name },
  });
  const isActive = async (saw) => {
    const { status, fault } = (await read(cloud, admin, `${compute}/servers/${server.id}`)).server;
    saw([status, fault]);
    return status === 'ACTIVE';
  };
  await cloud.until('the start of a server with local disks', isActive, { law: 'True green' });
  return server.id;
};

/** While `victim` is still sick. The guests check the law Once. */
export const evacuate = async (cloud, id, victim) => {
  const { site, world } = cloud;
  const box = site.boxes.find((other) => other !== victim);
  const call = (method, path, body?) =>
    site.call(admin, method, `${compute}/servers/${id}${path}`, body, { box });
  let shown: unknown;
  const show = async () => (shown = (await call('GET', '')).json?.server);
  const within = (law, what, holds) => {
    const look = async (saw) => (await holds()) || saw(shown);
    return untilIn(world, `${law}: server ${id} ${what}`, look, {
      withinMs: failoverMs,
      everyMs: 2 * secondMs,
    });
  };
  await within('True status', 'is not UNKNOWN', async () => (await show())?.status === 'UNKNOWN');
  await within('True success', 'cannot be evacuated', async () =>
    isOk(await call('POST', '/action', { evacuate: {} })),
  );
  await within('True success', 'neither runs elsewhere nor asks for the power to be cut', async () => {
    await show();
    if (/must be powered off/.test(shown?.fault?.message)) victim.cutPower();
    return shown?.status === 'ACTIVE' && ![undefined, victim].includes(hostOf(cloud, id));
  });
  world.fault('[evacuate]');
};

export const removeLocalServer = async (cloud, id) => {
  await must(cloud, 'DELETE', `${compute}/servers/${id}`);
  await cloud.until(
    `the deletion of server ${id}`,
    async () => !(await read(cloud, admin, `${compute}/servers/${id}`)),
  );
};
