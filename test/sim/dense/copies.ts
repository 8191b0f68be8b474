/** Projects that come and go within one action, and the check of what a restore or a fork has made. */
import { isRevivedNote } from '../../../proto/copy-result.ts';
import { secondMs } from '../../../proto/units.ts';
import { admin } from '../whole/site.ts';
import { cluster, compute, identity, network, volume } from '../whole/tenants.ts';
import { currentOf } from './areas/buckets.ts';
import { object as objectKind } from './areas/object-model.ts';
import { replicatedFlavorOf } from './areas/server-states.ts';
import { any, differs } from './compare.ts';
import { visitExport, visitGuest } from './disks.ts';
import type { Doc } from './model.ts';
import { eventually } from './observer.ts';

/** The documents of one moment, by kind. */
export type Saved = Record<string, Doc[]>;

export const save = (model): Saved =>
  JSON.parse(
    JSON.stringify(Object.fromEntries(Object.keys(model.kinds).map((kind) => [kind, model.all(kind)]))),
  );

/** The model leaves out projects of such names. */
export const copyName = ({ number }): string => `copy-${number()}`;

export const newProject = async (turn): Promise<string> =>
  (await turn.must('POST', `${identity}/projects`, { project: { name: copyName(turn) } })).project.id;

export const purge = (turn, id: string): Promise<void> =>
  eventually(turn, async () => {
    const { json, text } = await turn.cloud.site.call(
      admin,
      'POST',
      `${cluster}/deleted-projects/${id}/purge`,
    );
    return !json.isDone && `the purge of project ${id} goes on: ${text}`;
  });

export const deleteProject = async (turn, id: string): Promise<void> => {
  await turn.must('DELETE', `${identity}/projects/${id}`);
  await purge(turn, id);
};

export const untilEnded = ({ cloud, read }, { restore: { id } }) =>
  cloud.until(
    `the end of restore ${id}`,
    async () => {
      const { restore } = await read(`${cluster}/restores/${id}`);
      return restore.endedAtMs && restore;
    },
    { withinMs: 180 * secondMs },
  );

/** By the kind of a restore's item: the model's kind, and the fields that a copy has of its original. */
const copied = {
  server: ['server', 'metadata description tags key_name flavor OS-DCF:diskConfig OS-EXT-SRV-ATTR:user_data'],
  volume: ['volume', 'size description bootable volume_image_metadata'],
  network: ['network', 'name description mtu port_security_enabled admin_state_up'],
  router: ['router', 'name description routes admin_state_up'],
  'security group': ['securityGroup', 'name'],
  'load balancer': ['balancer', 'name description admin_state_up'],
  image: ['image', 'name checksum min_ram'],
};

export const showCopy = async ({ model, read }, kind: string, id: string) => {
  const { path, normalize = (same) => same } = model.kinds[kind];
  const answer = await read(`${path}/${id}`);
  return answer && normalize(answer.id ? answer : Object.values(answer)[0]);
};

export const remove = (turn, path: string): Promise<void> =>
  eventually(turn, async () => {
    const answer = await turn.cloud.site.call(admin, 'DELETE', path);
    return answer.status !== 404 && `the copy ${path} is not deleted: ${answer.text}`;
  });

const checkServer = async (turn, original, id: string, volumes) => {
  const isUp = ['ACTIVE', 'SHUTOFF'].includes(original.status);
  let copy: Doc;
  await eventually(turn, async () => {
    copy = await showCopy(turn, 'server', id);
    return differs(
      `the copy of server ${original.id}`,
      { 'OS-EXT-STS:task_state': null, ...(isUp && { status: original.status }) },
      copy,
    );
  });
  const { hardware } = await turn.read(`${compute}/servers/${id}/shoal-hardware`);
  turn.judge(differs(`the hardware of the copy of ${original.id}`, original.hardware, hardware));
  const attached = [];
  for (const { id, delete_on_termination } of copy['os-extended-volumes:volumes_attached']) {
    const [found, { $data, $goesWithServer, metadata }] = [
      await showCopy(turn, 'volume', id),
      volumes.get(id),
    ];
    const wanted = {
      delete_on_termination: Boolean($goesWithServer),
      readonly: metadata.readonly === 'True',
    };
    turn.judge(
      differs(`the copy ${id}`, wanted, {
        delete_on_termination,
        readonly: found.metadata.readonly === 'True',
      }),
    );
    attached.push({ ...found, $kind: 'volume', $data });
  }
  const { $file, $data = $file ? { first: $file } : undefined, $scratch } = original;
  if (copy.status === 'ACTIVE' && isUp)
    await visitGuest(turn, { ...copy, $kind: 'server', $data, $scratch }, attached);
  return attached;
};

export const checkBucket = async (
  turn,
  saved: Saved,
  name: string,
  project: string,
  newName: string,
): Promise<void> => {
  for (const object of saved.object.filter(({ $bucket }) => $bucket === name)) {
    const key = object.$path[1];
    const copy = { id: `${newName}/${key}`, $bucket: newName, $project: project, $path: [newName, key] };
    const { s3, swift } = await objectKind.details.openness(copy, turn);
    turn.judge((s3 || swift) && !currentOf(object)?.isPublic && `the copy of ${object.id} is not private`);
    for (const field of ['content', 'versions', 'tag'])
      turn.judge(
        differs(
          `the ${field} of the copy of ${object.id}`,
          objectKind.derived[field](object),
          await objectKind.details[field](copy, turn),
        ),
      );
  }
};

/** Each is read through a volume that is made from it. */
const checkSnapshots = async (turn, saved: Saved, original, copy): Promise<void> => {
  const { snapshots } = await turn.read(`${volume}/snapshots/detail?all_tenants=1&volume_id=${copy.id}`);
  for (const { id, name, size, metadata, $data } of saved.snapshot.filter(
    (each) =>
      each.volume_id === original.id && each.$project === original.$project && each.status === 'available',
  )) {
    const found = snapshots.find((each) => each.name === name);
    turn.judge(differs(`the copy of snapshot ${id}`, { size, metadata }, found));
    const made = await turn.must('POST', `${volume}/volumes`, { volume: { snapshot_id: found.id, size } });
    const path = `${volume}/volumes/${made.volume.id}`;
    await eventually(turn, async () => differs(path, 'available', (await turn.read(path)).volume.status));
    await visitExport(turn, { id: made.volume.id, $kind: `a copy of snapshot ${id} in`, $data });
    await remove(turn, path);
  }
};

/** `wanted` are the resources that it must have made. */
export const checkCopies = async (turn, saved: Saved, restore, wanted: Doc[]): Promise<void> => {
  const hasSnapshots = turn.title !== 'cluster forkProject';
  const { judge } = turn;
  judge(
    restore.status !== 'succeeded' &&
      `the restore is ${JSON.stringify([restore.error, restore.items.filter(({ status }) => status === 'failed')])}`,
  );
  const made = restore.items.filter(({ status, kind }) => status === 'restored' && copied[kind]);
  const originalOf = ({ kind, id }) => saved[copied[kind][0]].find((doc) => doc.id === id);
  for (const { id, $kind } of wanted)
    judge(
      !made.some((item) => item.id === id) &&
        `the ${$kind} ${id} is not among ${JSON.stringify(restore.items)}`,
    );
  const volumes = new Map(
    made.filter(({ kind }) => kind === 'volume').map((item) => [item.newId, originalOf(item)]),
  );
  for (const item of made.filter(({ id }) => wanted.some((doc) => doc.id === id))) {
    const [[kind, fields], original] = [copied[item.kind], wanted.find(({ id }) => id === item.id)];
    const copy = await showCopy(turn, kind, item.newId);
    const expected = kind === 'server' ? { ...original, flavor: replicatedFlavorOf(original) } : original;
    judge(
      differs(
        `the copy of ${kind} ${item.id}`,
        Object.fromEntries(fields.split(' ').map((field) => [field, expected[field]])),
        copy,
      ),
    );
    if (kind === 'securityGroup')
      judge(
        differs(
          `the number of rules in the copy of ${item.id}`,
          original.security_group_rules.length,
          copy.security_group_rules.length,
        ),
      );
    if (kind === 'server') {
      const attached = await checkServer(turn, original, item.newId, volumes);
      judge(
        differs(
          `the number of volumes of the copy of ${item.id}`,
          original['os-extended-volumes:volumes_attached'].length,
          attached.length,
        ),
      );
      const { ports } = await turn.read(`${network}/ports?device_id=${item.newId}`);
      const count = saved.port.filter(({ device_id }) => device_id === item.id).length;
      judge(
        item.notes.every(isRevivedNote) &&
          differs(`the number of ports of the copy of ${item.id}`, count, ports.length),
      );
      const accessOf = (port) => ({
        isSecured: port.port_security_enabled,
        groups: port.security_groups.length,
      });
      const originals = saved.port.filter(({ device_id }) => device_id === item.id);
      judge(
        item.notes.every(isRevivedNote) &&
          differs(`the ports of the copy of ${item.id}`, originals.map(accessOf), ports.map(accessOf)),
      );
    }
    if (kind === 'volume')
      judge(
        differs(
          `the metadata of the copy of ${item.id}`,
          { ...original.metadata, readonly: any },
          copy.metadata,
        ),
      );
    if (kind === 'volume' && hasSnapshots) await checkSnapshots(turn, saved, original, copy);
    if (kind === 'volume' && copy.status === 'available' && copy.metadata.readonly !== 'True')
      await visitExport(turn, { ...copy, $kind: kind, $data: original.$data });
  }
};

export const deleteCopies = async (turn, { items }): Promise<void> => {
  const idsOfKind = (kind) =>
    items.flatMap((item) => (item.kind === kind && item.status === 'restored' ? item.newId : []));
  const paths = idsOfKind('server').map((id) => `${compute}/servers/${id}`);
  for (const id of idsOfKind('server'))
    for (const port of (await turn.read(`${network}/ports?device_id=${id}`)).ports)
      paths.push(`${network}/ports/${port.id}`);
  for (const path of [...paths, ...idsOfKind('volume').map((id) => `${volume}/volumes/${id}?cascade=true`)])
    await remove(turn, path);
};
