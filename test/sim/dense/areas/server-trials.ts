/** Servers that come and go within one action, for what the model cannot hold: several at once, and those that find no host. */
import { isOk } from '../../whole/site.ts';
import { compute as api, volume as volumeApi } from '../../whole/tenants.ts';
import { differs } from '../compare.ts';
import { remove, showCopy } from '../copies.ts';
import { visitGuest, volumesOf } from '../disks.ts';
import { eventually } from '../observer.ts';
import { isUnlimited } from './restores.ts';
import { attribute, hostField } from './server-states.ts';

/** `check` gets the servers once they are built, or have failed. */
const withServers = async (turn, fields, hints, check): Promise<void> => {
  const { tenant } = turn;
  const server = { name: 'trial', flavorRef: 'small', imageRef: tenant.imageId, networks: 'none', ...fields };
  const answer = await tenant.call('POST', `${api}/servers`, {
    server: { ...server, return_reservation_id: true },
    'os:scheduler_hints': hints,
  });
  turn.judge(!isOk(answer) && `${JSON.stringify([server, hints])} gets ${answer.text}`);
  let servers = [];
  await eventually(turn, async () => {
    ({ servers } = await turn.read(
      `${api}/servers/detail?all_tenants=1&reservation_id=${answer.json.reservation_id}`,
    ));
    return servers.some(({ status }) => status === 'BUILD') && 'a server is still being built';
  });
  await check(servers);
  for (const { id } of servers) await remove(turn, `${api}/servers/${id}`);
};

const expect = (turn, fields, hints, wanted) =>
  withServers(turn, fields, hints, (found) =>
    turn.judge(differs(`the servers of ${JSON.stringify([fields, hints])}`, wanted, found)),
  );

/** After `server` has been made. */
export const tryPlacement = async (turn, server): Promise<void> => {
  const { model, random, cloud } = turn;
  if (!isUnlimited(turn) || model.all('service').some(({ status }) => status !== 'enabled')) return;
  const [host, hostCount, group] = [
    server[hostField],
    cloud.site.boxes.length,
    model.get('serverGroup', server.$group),
  ];
  const failed = { status: 'ERROR', [hostField]: null };
  if (group?.policy === 'anti-affinity') {
    const placed = model.where('server', '$group', group.id);
    const room = hostCount * (group.rules.max_server_per_host ?? 1) - placed.length;
    if (room > 2 || placed.some((each) => each.$before || !each[hostField])) return;
    const wanted = [...Array.from({ length: room }, () => ({ status: 'ACTIVE' })), failed];
    return expect(turn, { min_count: room + 1 }, { group: group.id }, wanted);
  }
  const twins = [0, 1].map((at) => ({
    name: `trial-${at + 1}`,
    [attribute('launch_index')]: at,
    status: 'ACTIVE',
  }));
  const elsewhere = { status: 'ACTIVE', [hostField]: (other) => other !== host };
  const trial = random.pick([
    [{ max_count: 2 }, {}, twins],
    [{}, { different_host: [server.id] }, [hostCount > 1 ? elsewhere : failed]],
    hostCount > 1 && [{}, { same_host: [server.id] }, [{ [hostField]: host }]],
  ]);
  if (trial && random.chance(0.5)) await expect(turn, ...trial);
};

/** The image of a server that boots from a volume names a snapshot of each of its volumes. A new server gets their data. */
export const tryVolumeImage = async (turn, server, imageId: string): Promise<void> => {
  const image = await turn.read(`/image/v2/images/${imageId}`);
  const mappings = JSON.parse(image.block_device_mapping).filter(({ snapshot_id }) => snapshot_id);
  const sources = new Map();
  for (const { snapshot_id: id } of mappings)
    sources.set(id, turn.model.get('volume', (await showCopy(turn, 'snapshot', id)).volume_id));
  const wanted = volumesOf(turn.model, server).map(({ size, $isRootOf, $goesWithServer }) => ({
    volume_size: size,
    boot_index: $isRootOf === server.id ? 0 : null,
    delete_on_termination: Boolean($goesWithServer),
  }));
  turn.judge(differs("the image's mappings", wanted, mappings));
  const volumes = [];
  if (image.min_ram <= 128 && server.flavor.ephemeral + server.flavor.swap === 0)
    await withServers(turn, { imageRef: imageId }, {}, async ([copy]) => {
      turn.judge(differs('the server of the image', { status: 'ACTIVE', image: '' }, copy));
      for (const { id } of copy['os-extended-volumes:volumes_attached']) {
        const volume = await showCopy(turn, 'volume', id);
        volumes.push({ ...volume, $kind: 'volume', $data: sources.get(volume.snapshot_id).$data });
      }
      turn.judge(differs('the number of its volumes', wanted.length, volumes.length));
      await visitGuest(turn, { ...copy, $kind: 'server' }, volumes);
    });
  for (const { id } of volumes) await remove(turn, `${volumeApi}/volumes/${id}`);
  for (const id of sources.keys()) await remove(turn, `${volumeApi}/snapshots/${id}`);
  await remove(turn, `/image/v2/images/${imageId}`);
};
