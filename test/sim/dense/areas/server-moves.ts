/** The actions that replace, copy or move a server's disks. */
import { isDeepStrictEqual } from 'node:util';
import { customName } from '../../../../proto/custom-size.ts';
import { type Area, inApi, newEntries, on } from '../action.ts';
import { any, idsOf, like } from '../compare.ts';
import { blank, checkImage, rootVolumeOf } from '../disks.ts';
import { isBootable } from './images.ts';
import { isLocal } from './machines.ts';
import { isUnlimited } from './restores.ts';
import { drawLabels, newScript } from './server-model.ts';
import {
  act,
  boots,
  bootsIfOn,
  flavorOf,
  hostField,
  mayBoot,
  moves,
  replicatedFlavorOf,
  settled,
} from './server-states.ts';
import { tryVolumeImage } from './server-trials.ts';
import { checkDrive, checkGuest, checkViews, postPassword, withHistory } from './server-views.ts';
import { fromImage } from './volume-model.ts';

const isAdmins = true;

/** Whether another host would take it. */
export const canMove = ({ model }, server): boolean =>
  !server.$group &&
  model.all('service', ({ status, host }) => status === 'enabled' && host !== server[hostField]).length > 0;

const beginResize = (server, flavor) => {
  const $before = {
    flavor: server.flavor,
    status: server.status,
    host: server[hostField],
    data: server.$data,
  };
  bootsIfOn(server);
  Object.assign(server, { status: 'VERIFY_RESIZE', flavor, $before });
};

const rebuild = async (turn, server) => {
  const mayBeSame = turn.random.chance(0.3);
  const image = turn.use('image', (each) => isBootable(each) && (mayBeSame || each.id !== server.image?.id));
  const root = rootVolumeOf(turn.model, server);
  const { fields, shows } = drawLabels(turn, {
    metadata: newEntries(turn),
    user_data: turn.flag() ? null : newScript(turn),
    key_name: turn.random.pick([null, ...idsOf(turn.model.where('keyPair', '$project', server.$project))]),
  });
  const [adminPass, preserve_ephemeral] = [turn.name(), turn.flag()];
  const checkPassword = await postPassword(turn, server);
  return {
    value: { imageRef: image.id, ...fields, adminPass, preserve_ephemeral },
    refused:
      image.status !== 'active' ||
      image.min_disk > (root?.size ?? server.flavor.disk) ||
      image.min_ram > server.flavor.ram,
    effect() {
      Object.assign(bootsIfOn(server), shows, {
        hardware: image.id === server.image?.id ? server.hardware : any,
        status: server.status === 'SHUTOFF' ? 'SHUTOFF' : 'ACTIVE',
        $file: '',
        ...(!preserve_ephemeral && { $scratch: blank }),
      });
      if (root) Object.assign(root, fromImage(image));
      else Object.assign(server, { $data: image.$data, image: like({ id: image.id }) });
    },
    async after() {
      checkDrive(turn, server, adminPass);
      await checkPassword?.();
      await checkGuest(turn, server);
    },
  };
};

/** Of a server's backups of one type, only the newest stay. */
const snapshot = (isBackup: boolean) => (turn, server) => {
  const [{ model, random }, name, purpose] = [turn, turn.name(), turn.name()];
  const [backup_type, rotation] = [random.pick(['daily', 'daily', 'weekly']), 1 + random.int(2)];
  const series = isBackup && `${server.id} ${backup_type}`;
  const older = model
    .all('image', (image) => series && image.$series === series && !image.protected)
    .toSorted((a, b) => b.$number - a.$number)
    .slice(rotation - 1);
  const value = { name, metadata: { purpose }, ...(isBackup && { backup_type, rotation }) };
  if (!server.image)
    return (
      isUnlimited(turn) && {
        value,
        refused: isBackup,
        effect: ({ image_id }) => tryVolumeImage(turn, server, image_id),
      }
    );
  const shows = {
    name,
    purpose,
    status: 'active',
    owner: server.$project,
    visibility: 'private',
    instance_uuid: server.id,
    image_type: isBackup ? 'backup' : 'snapshot',
    min_disk: (least) => least >= server.flavor.disk,
    $data: server.$data,
    $series: series,
    $number: turn.number(),
  };
  return (
    !isLocal(turn.cloud, server) &&
    (turn.hasRoom('image') || older.length > 0) && {
      value,
      effect({ image_id: id }) {
        model.drop(...older);
        model.add('image', { id, ...shows });
      },
      after: ({ image_id }) => checkImage(turn, image_id, shows.$data),
    }
  );
};

const actions = Object.fromEntries([
  act('rebuild', 'ACTIVE SHUTOFF ERROR', rebuild, { weight: 3 }),
  act('resize', 'ACTIVE SHUTOFF', (turn, server) => {
    const flavor = turn.use('flavor', ({ name }) => name !== server.flavor.original_name);
    return {
      value: { flavorRef: flavor.id },
      refused:
        (server.image && flavor.disk < server.flavor.disk) ||
        flavorOf(flavor).ephemeral !== server.flavor.ephemeral,
      may: /minimum|too small/i,
      effect() {
        beginResize(server, flavorOf(flavor));
        moves(server, false);
      },
    };
  }),
  act('shoal-growRootDisk', 'ACTIVE PAUSED SHUTOFF', (turn, server) => {
    const { vcpus, ram, disk, extra_specs } = server.flavor;
    const base = turn.model.get('flavor', 'small');
    const isOwnBase = `${server.flavor.original_name}.`.startsWith(`${base.name}.`);
    const size = { vcpus, ram, disk: disk + (turn.random.chance(0.8) ? 1 : 0) };
    return {
      value: { flavorRef: customName(base.id, size) },
      refused:
        !server.image ||
        isLocal(turn.cloud, server) ||
        size.disk === disk ||
        server.flavor.ephemeral + server.flavor.swap > 0 ||
        !(
          isOwnBase ||
          isDeepStrictEqual(flavorOf({ ...base, extra_specs }).extra_specs, flavorOf(base).extra_specs)
        ),
      may: /gigabytes/,
      effect: () =>
        Object.assign(server, {
          flavor: flavorOf({ ...base, ...size, extra_specs, name: customName(base.name, size) }),
        }),
    };
  }),
  act(
    'migrate',
    'ACTIVE SHUTOFF',
    (turn, server) =>
      canMove(turn, server) && {
        effect() {
          beginResize(server, server.flavor);
          moves(server, true);
        },
      },
    { isAdmins },
  ),
  act(
    'confirmResize',
    'VERIFY_RESIZE',
    (_turn, server) => ({
      effect: () => Object.assign(server, { status: server.$before.status, $before: undefined }),
    }),
    { weight: 3 },
  ),
  act(
    'revertResize',
    'VERIFY_RESIZE',
    (_turn, server) => ({
      effect() {
        const { flavor, status, host, data } = server.$before;
        if (flavor.disk < server.flavor.disk) server.$data = data;
        server.$file = undefined;
        bootsIfOn(Object.assign(server, { flavor, status, [hostField]: host, $before: undefined }));
      },
    }),
    { weight: 3 },
  ),
  act(
    'os-migrateLive',
    'ACTIVE PAUSED',
    (turn, server) =>
      canMove(turn, server) && {
        value: { host: null, block_migration: 'auto' },
        refused: isLocal(turn.cloud, server),
        effect: () => moves(server, true),
      },
    { isAdmins },
  ),
  act('rescue', 'ACTIVE SHUTOFF ERROR', (turn, server) => {
    const [adminPass, { imageId }] = [turn.name(), turn.tenant];
    const isDefault = server.image?.id === imageId && turn.flag();
    return {
      value: { adminPass, ...(!isDefault && { rescue_image_ref: imageId }) },
      effect: () => boots(Object.assign(server, { status: 'RESCUE' })),
      after: async () => checkDrive(turn, server, adminPass),
    };
  }),
  act(
    'unrescue',
    'RESCUE',
    (_turn, server) => ({ effect: () => boots(Object.assign(server, { status: 'ACTIVE' })) }),
    { weight: 3 },
  ),
  act(
    'shelve',
    settled,
    (turn, server) =>
      !isLocal(turn.cloud, server) && {
        effect() {
          Object.assign(server, { status: 'SHELVED_OFFLOADED', [hostField]: null });
          if (server.image)
            turn.model.add('image', {
              name: `${server.name}-shelved`,
              status: 'active',
              $shelved: server.id,
              $isFixed: true,
            });
        },
      },
  ),
  act('shelveOffload', 'SHELVED', () => ({}), { isAdmins, isUnsupported: true, weight: 0.1 }),
  act(
    'unshelve',
    'SHELVED_OFFLOADED',
    ({ model }, server) => ({
      may: /No valid host/,
      effect() {
        boots(Object.assign(server, { status: 'ACTIVE', [hostField]: any }));
        model.drop(...model.where('image', '$shelved', server.id));
      },
    }),
    { weight: 3 },
  ),
  act('createImage', settled, snapshot(false), { ignoresLock: true }),
  act('createBackup', settled, snapshot(true), { ignoresLock: true, weight: 0.4 }),
  act(
    'shoal-convertDisks',
    'SHUTOFF',
    (turn, server) =>
      isLocal(turn.cloud, server) && {
        effect() {
          server.flavor = replicatedFlavorOf(server);
          return Object.assign(mayBoot(server), { $data: undefined, $scratch: undefined, $file: undefined });
        },
      },
  ),
]);

/** While it moves. It then ends on its old host, or on the new one. */
const interrupt = (body) =>
  on(
    'server',
    async (turn, server) => {
      if (turn.alien || server.status !== 'ACTIVE' || !canMove(turn, server) || isLocal(turn.cloud, server))
        return undefined;
      await turn.must('POST', `/compute/v2.1/servers/${server.id}/action`, {
        'os-migrateLive': { host: null, block_migration: 'auto' },
      });
      await turn.cloud.sleep(turn.random.between(300, 900));
      const [migration] = (await turn.read(`/compute/v2.1/servers/${server.id}/migrations`)).migrations;
      moves(server, Boolean(body));
      return { at: migration?.id ?? 0, body, may: /./ };
    },
    { weight: 0.3 },
  );

export const serverMoves: Area = {
  kinds: {},
  probe: checkViews,
  actions: inApi('compute ', {
    ...withHistory(actions),
    abortServerMigration: interrupt(),
    completeServerMigration: interrupt({ force_complete: null }),
  }),
};
