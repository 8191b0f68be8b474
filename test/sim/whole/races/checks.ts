/** What must hold once the cloud has come to rest. Each check throws. */
import assert from 'node:assert/strict';
import { disksOf, pluggedDisksOf } from '../../../../agent/compute/record/disks.ts';
import { claimCount } from '../laws/claims.ts';
import { stored } from './clients.ts';
import { possibleValues } from './model.ts';
import { serverPath } from './requests.ts';

const powers = {
  ACTIVE: 'running',
  RESCUE: 'running',
  PAUSED: 'paused',
  SHUTOFF: 'stopped',
  SUSPENDED: 'stopped',
};
const sorted = (items) => [...items].sort();

/** Gives each accepted request the outcome of its instance action. Returns the actions that have not ended. */
export const readOutcomes = async (run, server) => {
  const path = `${serverPath(server.id)}/os-instance-actions`;
  const open = [];
  for (const { request_id: id, action, message } of (await run.read(path)).instanceActions) {
    if (server.ended.has(id)) continue;
    const [event] = (await run.read(`${path}/${id}`)).instanceAction.events;
    if (event.result === null) open.push(`${action} ${id}`);
    else server.ended.add(id);
    if (event.result !== 'Error') continue;
    assert.ok(event.details, `${action} ${id} failed without a reason`);
    server.hasFailed = true;
    const request = server.requests.find(({ requestId }) => requestId === id);
    // A detach that cuts an attach short and then fails itself leaves the device there.
    if (request) request.outcome = /detached before/.test(event.details) ? 'unknown' : 'failed';
    assert.ok(message === 'Error' || message === null);
  }
  return open;
};

const portsOf = async (run, id) => (await run.read(`/network/v2.0/ports?device_id=${id}`)).ports;

/** No accepted change was undone, and no refused or failed one took effect. */
export const checkFacts = async (run, { id, requests, initial, hasFailed }, shown) => {
  const require = (fact, value, first) => {
    const possible = possibleValues(fact, first, requests);
    assert.ok(possible.includes(value), `"${fact}" of ${id} is ${value}, and should be one of: ${possible}`);
  };
  require('isDeleted', shown === undefined, false);
  if (!shown) return;
  const attached = shown['os-extended-volumes:volumes_attached'];
  const portIds = (await portsOf(run, id)).map((port) => port.id);
  require('name', shown.name, 'server');
  require('metadata', shown.metadata.key, undefined);
  require('image', shown.image.id, initial.image);
  require('flavor', shown.flavor.original_name, initial.flavor);
  for (const portId of run.portIds) require(`has ${portId}`, portIds.includes(portId), false);
  for (const volumeId of run.volumeIds) {
    const found = attached.find((volume) => volume.id === volumeId);
    require(`has ${volumeId}`, found !== undefined, false);
    if (found) require(`deletes ${volumeId}`, found.delete_on_termination, undefined);
  }
  if (shown.status === 'ERROR') assert.ok(shown.fault.message, `${id} is in ERROR without a reason`);
  else if (shown.status === 'SHELVED')
    assert.ok(hasFailed, `${id} was not offloaded, and nothing has failed`);
  else if (shown.status !== 'VERIFY_RESIZE') require('status', shown.status, 'ACTIVE');
};

/** The machine, Block Storage and the Network API agree with what Compute shows. */
export const checkMachine = async (run, shown, record) => {
  const { id, status } = shown;
  const ports = await portsOf(run, id);
  const hostName = shown['OS-EXT-SRV-ATTR:host'];
  const holders = run.cloud.boxes.filter(({ machines }) => machines.has(id));
  const strays = holders.filter(({ name, hostId }) => name !== hostName && hostId !== record.move?.source);
  assert.deepEqual(
    strays.map(({ name }) => name),
    [],
    `other hosts have a machine of ${id}`,
  );
  for (const volume of shown['os-extended-volumes:volumes_attached']) {
    const { status: volumeStatus, attachments } = (await run.read(`/volume/v3/volumes/${volume.id}`)).volume;
    assert.deepEqual(
      [volumeStatus, attachments[0]?.server_id],
      ['in-use', id],
      `volume ${volume.id} of ${id}`,
    );
  }
  if (!powers[status]) return;
  const machine = holders.find(({ name }) => name === hostName)?.machines.get(id);
  // A paused guest whose migration was aborted after its memory was sent stays as it is.
  const power = machine?.power === 'migrated' ? 'paused' : machine?.power;
  assert.equal(power ?? 'stopped', powers[status], `the power of ${id} in ${status}`);
  if (powers[status] === 'stopped') return;
  const idsOf = (devices) => sorted(devices.map((each) => each.id));
  assert.deepEqual(idsOf(machine.definition.disks), idsOf(pluggedDisksOf(record)), `the disks of ${id}`);
  assert.deepEqual(idsOf(machine.definition.nics), idsOf(ports), `the interfaces of ${id}`);
  assert.equal(machine.definition.memoryMiB, shown.flavor.ram, `the memory of ${id}`);
  assert.equal(
    pluggedDisksOf(record)[0].role,
    status === 'RESCUE' ? 'rescue' : 'root',
    `the boot disk of ${id}`,
  );
  for (const port of ports) assert.equal(port['binding:host_id'], hostName, `the host of port ${port.id}`);
  const root = disksOf(record).find(({ role, state }) => role === 'root' && state === 'attached');
  if (shown.image) assert.equal(root.sizeBytes, shown.flavor.disk * 2 ** 30, `the root disk of ${id}`);
};

/** A snapshot that succeeded has its bytes, and one that failed has left no image. */
export const checkImages = async (run, { requests }) => {
  for (const { imageId, outcome } of requests.filter((request) => request.imageId)) {
    const status = (await run.read(`/image/v2/images/${imageId}`))?.status;
    // A deletion may come between the last byte and the end of the task.
    assert.ok(
      status === 'active' || (outcome !== 'done' && !status),
      `image ${imageId} is ${status}: ${outcome}`,
    );
  }
};

/** After all servers are deleted, just what their user has made is left. `checkTidy` then deletes that. */
export const checkLeft = async (run) => {
  const { servers } = run;
  assert.equal(await claimCount(run.cloud), 0, 'the claims');
  assert.deepEqual(await stored(run, 'compute-ledger', 'servers'), [], 'the ledger');
  const { ports } = await run.read('/network/v2.0/ports');
  const own = ports.filter(({ device_owner }) => !device_owner.startsWith('network:'));
  assert.deepEqual(sorted(own.map(({ id, device_id }) => id + device_id)), sorted(run.portIds), 'the ports');

  const { volumes } = await run.read('/volume/v3/volumes/detail');
  const { snapshots } = await run.read('/volume/v3/snapshots');
  for (const { id, status } of volumes) assert.equal(status, 'available', `volume ${id}`);
  for (const id of run.volumeIds) {
    const fates = servers.map(({ requests }) => ({
      has: possibleValues(`has ${id}`, false, requests),
      deletes: possibleValues(`deletes ${id}`, false, requests),
    }));
    const isThere = volumes.some((volume) => volume.id === id);
    const mayGo = fates.some(({ has, deletes }) => has.includes(true) && deletes.includes(true));
    const mustGo = fates.some(({ has, deletes }) => !has.includes(false) && !deletes.includes(false));
    assert.ok(isThere || mayGo, `volume ${id} was to be kept`);
    assert.ok(
      !isThere || !mustGo || snapshots.some(({ volume_id }) => volume_id === id),
      `volume ${id} was to go`,
    );
  }
  const left = (await run.read('/image/v2/images?limit=1000')).images.filter(
    ({ name, status }) => status !== 'active' || /-shelved$/.test(name),
  );
  if (!run.hasLostRequest)
    assert.deepEqual(
      left.map(({ name, status }) => `${name} ${status}`),
      [],
      'the images',
    );
};
