/** Volumes: attached to servers, copied through snapshots, and written through `shoal volume serve`. */
import { ShoalError } from '../../../../proto/error.ts';
import { check } from '../cloud.ts';
import { volumeGiBMin } from '../guests.ts';
import { isOk } from '../site.ts';
import { volume as api, compute, readKept, withOne } from '../tenants.ts';
import { settled as serverSettled } from './servers.ts';

export const volumesMax = 2;
const pathOf = ({ id }) => `${api}/volumes/${id}`;

export const settled = ({ cloud, tenant }, volume) =>
  cloud
    .until(`the end of the work on volume ${volume.id}`, async (saw) => {
      const shown = (await readKept(tenant, tenant.volumes, volume, pathOf(volume)))?.volume;
      saw(shown?.status);
      return (!shown || /^(available|in-use|error)/.test(shown.status)) && { shown };
    })
    .then(({ shown }) => shown);

export const createVolume = async (turn, fields = { size: volumeGiBMin }, origin = 'blank') => {
  const { cloud, tenant } = turn;
  const answer = await tenant.call('POST', `${api}/volumes`, {
    volume: { name: tenant.newName(), ...fields },
  });
  if (!isOk(answer)) return false;
  const volume = {
    id: answer.json.volume.id,
    imageId: fields.imageRef,
    isBusy: true,
    createdMs: cloud.world.nowMs(),
  };
  cloud.records.setOrigin(volume.id, origin);
  tenant.volumes.add(volume);
  const shown = await settled(turn, volume);
  volume.isBusy = false;
  return shown?.status === 'available';
};

/** `work` gets the device, and a way to ask whether it still has it. Resolves with the refusal if the volume is not served. */
export const withExport = async ({ cloud, random }, id, work, box = random.pick(cloud.site.boxes)) => {
  const socketPath = `/run/${id}.sock`;
  const [leaving, started] = [new AbortController(), Promise.withResolvers()];
  let isOver = false;
  const onText = (text) => {
    isOver ||= text.includes('"ended"');
    if (text.includes('"serving"')) started.resolve({ status: 200 });
  };
  const ended = cloud.site.operate(
    'POST',
    '/admin/volume-exports',
    { volume: id, socketPath },
    { box, signal: leaving.signal, onText },
  );
  const answer = await Promise.race([started.promise, ended, cloud.sleep(60_000)]);
  const device = answer?.status === 200 && !answer.text && box.devices().get(socketPath);
  if (device) await work(device, () => !isOver && box.devices().get(socketPath) === device);
  isOver = true;
  leaving.abort();
  return device ? undefined : `${answer?.status} ${answer?.text}`;
};

/** Checks the volume's records, and writes more for `forMs`. Resolves with the refusal if it is not served. */
export const serve = ({ cloud, random }, volume, forMs, box = random.pick(cloud.site.boxes)) => {
  const { world, records } = cloud;
  const work = async (device, isWanted) => {
    await records.check(volume.id, device, `an export on ${box.name}`, isWanted);
    for (
      const endMs = world.nowMs() + forMs;
      world.nowMs() < endMs && isWanted();
      await cloud.sleep(random.between(200, 2_000))
    )
      if (!cloud.areGuestsIdle) await records.write(volume.id, device, isWanted);
  };
  const failed = (thrown) => thrown instanceof ShoalError || thrown.code === 'EROFS' || world.fail(thrown);
  // An operator ends a command that hangs.
  const bounded = (...use) => Promise.race([work(...use).catch(failed), cloud.sleep(forMs + 20_000)]);
  return withExport({ cloud, random }, volume.id, bounded, box);
};

const serveForAWhile = async (turn, volume) => {
  if ((await settled(turn, volume))?.status !== 'available') return false;
  const { site, era } = turn.cloud;
  const box = turn.random.pick(site.boxes);
  volume.servedOn = box;
  const refusal = await serve(turn, volume, turn.random.pick([3_000, 30_000, 60_000]), box);
  await turn.cloud.until(
    `the end of the export of ${volume.id}`,
    async () => era !== turn.cloud.era || (await settled(turn, volume))?.status !== 'in-use',
  );
  return !refusal;
};

const attachOrDetach = async (turn, volume) => {
  const { cloud, tenant, random } = turn;
  const shown = await settled(turn, volume);
  const from = shown?.attachments[0]?.server_id;
  const change = async (server) => {
    const path = `${compute}/servers/${server.id}/os-volume_attachments`;
    cloud.attached.add(`${server.id} ${volume.id}`);
    const answer = await (from
      ? tenant.call('DELETE', `${path}/${volume.id}`)
      : tenant.call('POST', path, { volumeAttachment: { volumeId: volume.id } }));
    await serverSettled(turn, server);
    const { status } = (await settled(turn, volume)) ?? {};
    return (
      isOk(answer) &&
      status === (from ? 'available' : 'in-use') &&
      (from ? 'detach a volume' : 'attach a volume')
    );
  };
  return shown && withOne(random, tenant.servers, change, ({ id }) => !from || id === from);
};

const extend = async (turn, volume) => {
  const { cloud, tenant } = turn;
  const [before, { era }] = [await settled(turn, volume), cloud];
  if (!before) return false;
  const answer = await tenant.call('POST', `${pathOf(volume)}/action`, {
    'os-extend': { new_size: before.size + 1 },
  });
  const after = await settled(turn, volume);
  if (!isOk(answer) || era !== cloud.era || after.status.startsWith('error')) return false;
  check(
    after.size > before.size,
    'True success',
    `volume ${volume.id} was extended, and is ${after.status} with its old size`,
  );
  return true;
};

const copy = async (turn, volume) => {
  const { cloud, tenant } = turn;
  const floor = cloud.records.watch(volume.id);
  const answer = await tenant.call('POST', `${api}/snapshots`, {
    snapshot: { volume_id: volume.id, force: true },
  });
  if (!isOk(answer)) return false;
  const path = `${api}/snapshots/${answer.json.snapshot.id}`;
  const { snapshot } = await cloud.until(`the end of ${path}`, async () => {
    const found = (await tenant.read(path)) ?? {};
    return found.snapshot?.status !== 'creating' && found;
  });
  const isCopied =
    snapshot?.status === 'available' &&
    (await createVolume(turn, { snapshot_id: snapshot.id, size: snapshot.size }, floor()));
  await tenant.call('DELETE', path);
  return isCopied;
};

const remove = async (turn, volume) => {
  if ((await settled(turn, volume))?.status === 'in-use') return false;
  turn.tenant.volumes.delete(volume);
  return isOk(await turn.tenant.call('DELETE', `${pathOf(volume)}?cascade=true`));
};

const onOne = (work) => (turn) => withOne(turn.random, turn.tenant.volumes, (volume) => work(turn, volume));

export const volumeActions = {
  'create a volume': [2, (turn) => turn.tenant.volumes.size < volumesMax && createVolume(turn)],
  'serve a volume': [4, onOne(serveForAWhile)],
  'attach a volume': [2, onOne(attachOrDetach)],
  'extend a volume': [0.5, onOne(extend)],
  'copy a volume': [1, (turn) => turn.tenant.volumes.size <= volumesMax && onOne(copy)(turn)],
  'delete a volume': [0.5, onOne(remove)],
};
