/** The other ways to see a server: its sub-resources, its history, and what its guest is told. */
import { isOk } from '../../whole/site.ts';
import { compute as api } from '../../whole/tenants.ts';
import { hostOf } from '../../whole/workload/servers.ts';
import type { Action } from '../action.ts';
import { any, difference, differs, idsOf } from '../compare.ts';
import { volumesOf } from '../disks.ts';
import { eventually } from '../observer.ts';
import { attribute, hostField, portsOf } from './server-states.ts';

const exactly = (wanted) => (found) => !difference(wanted, found);
/** The model does not know the tags of a copy's devices. */
const tagOf = ({ $tag = any }) => $tag;

/** Hands a request to the metadata service of the server's host, as if it had come from the first port. */
const askAsGuest = ({ cloud, model }, server, url: string, posted?: string) => {
  const [box, [port]] = [hostOf(cloud, server.id), portsOf(model, server)];
  if (!box || !port || server.status !== 'ACTIVE') return undefined;
  const { promise, resolve } = Promise.withResolvers();
  const request = Object.assign([Buffer.from(posted ?? '')], {
    url,
    method: posted ? 'POST' : 'GET',
    headers: { 'content-length': posted?.length },
  });
  const writeHead = (status) => ({ end: (body) => resolve({ status, text: Buffer.from(body).toString() }) });
  box.node.shared.get('kernel').metadata({ id: port.id, deviceId: server.id }, request, { writeHead });
  return promise;
};

const passwordOf = async ({ read }, { id }) =>
  (await read(`${api}/servers/${id}/os-server-password`)).password;

/** The guest posts its password, which it can do once. Resolves with the check that it is then cleared. */
export const postPassword = async (turn, server) => {
  if (turn.alien) return undefined;
  const [before, posted] = [await passwordOf(turn, server), turn.name()];
  const isSent = await askAsGuest(turn, server, '/openstack/latest/password', posted);
  turn.judge(isSent && differs('the posted password', before || posted, await passwordOf(turn, server)));
  return async () => turn.judge(differs('the posted password', '', await passwordOf(turn, server)));
};

const scriptOf = (server): string => atob(server[attribute('user_data')] ?? '');

const metaDataOf = (server) => ({
  uuid: server.$uuid ?? server.id,
  name: server.name,
  hostname: server[attribute('hostname')],
  project_id: server.$project,
  meta: Object.keys(server.metadata).length > 0 ? exactly(server.metadata) : undefined,
  keys: server.key_name
    ? [{ name: server.key_name, data: (text) => text.trim().endsWith(server.key_name) }]
    : undefined,
});

export const checkGuest = async (turn, server): Promise<void> => {
  const ask = (path) => askAsGuest(turn, server, path);
  const answer = await ask('/openstack/latest/meta_data.json');
  if (!answer) return;
  const [ports, volumes] = [portsOf(turn.model, server), volumesOf(turn.model, server)];
  const tags = [...ports, ...volumes].map(({ $tag }) => $tag);
  const devices = tags.includes(undefined) ? any : tags.flatMap((tag) => (tag ? { tags: [tag] } : []));
  const script = await ask(turn.random.pick(['/openstack/latest/user_data', '/latest/user-data']));
  const addresses = ports.flatMap(({ fixed_ips }) => fixed_ips.map(({ ip_address }) => ip_address));
  const [item, value] = turn.random.pick([
    ['hostname', server[attribute('hostname')]],
    ['instance-type', server.flavor.original_name],
    ['local-ipv4', (text) => text === '' || addresses.includes(text)],
  ]);
  const links = ports.map(({ id, mac_address, network_id }) => ({
    vif_id: id,
    ethernet_mac_address: mac_address,
    mtu: turn.model.get('network', network_id).mtu,
  }));
  turn.judge(
    differs(
      `what the guest of ${server.id} is told`,
      {
        ...metaDataOf(server),
        devices,
        admin_pass: undefined,
        script: scriptOf(server),
        links,
        [item]: value,
      },
      {
        ...JSON.parse(answer.text),
        script: script.status === 404 ? '' : script.text,
        links: JSON.parse((await ask('/openstack/latest/network_data.json')).text).links,
        [item]: (await ask(`/latest/meta-data/${item}`)).text,
      },
    ),
  );
};

/** For a guest that has just been built, rebuilt or rescued. */
export const checkDrive = (turn, server, admin_pass: string): void => {
  const box = hostOf(turn.cloud, server.id);
  if (!box || server.config_drive !== 'True' || server.status === 'SHUTOFF') return;
  const { drive } = box.machines.get(server.id);
  const found = JSON.parse(/\{"uuid":[^\0]*"admin_pass":"[^"]*"\}/.exec(drive)?.[0] ?? '{}');
  turn.judge(differs('the config drive', { ...metaDataOf(server), project_id: any, admin_pass }, found));
  turn.judge(
    differs('the script on the config drive', scriptOf(server), /#!\/bin\/sh\n.*\n/.exec(drive)?.[0] ?? ''),
  );
};

/** By path below the server: what its owner must be shown. */
const viewsOf = ({ model }, server) => {
  const [ports, volumes] = [portsOf(model, server), volumesOf(model, server)];
  const groupIds = new Set(ports.flatMap(({ security_groups }) => security_groups));
  return {
    '': {
      server: {
        ...Object.fromEntries(
          ['host', 'user_data', 'instance_name'].map((name) => [attribute(name), undefined]),
        ),
        host_status: undefined,
        server_groups: idsOf(model.where('serverGroup', 'id', server.$group)),
      },
    },
    '/metadata': { metadata: exactly(server.metadata) },
    '/tags': { tags: server.tags },
    '/os-instance-actions': {},
    '/os-server-password': {},
    '/ips': {
      addresses: Object.fromEntries(
        Object.entries(server.addresses).map(([name, list]) => [name, list.map(({ addr }) => ({ addr }))]),
      ),
    },
    '/os-security-groups': { security_groups: [...groupIds].map((id) => ({ id })) },
    '/os-interface': {
      interfaceAttachments: ports.map((port) => ({
        port_id: port.id,
        net_id: port.network_id,
        mac_addr: port.mac_address,
        fixed_ips: port.fixed_ips,
        tag: tagOf(port),
      })),
    },
    '/os-volume_attachments': {
      volumeAttachments: volumes.map((volume) => ({
        volumeId: volume.id,
        serverId: server.id,
        attachment_id: volume.attachments[0].attachment_id,
        delete_on_termination: Boolean(volume.$goesWithServer),
        tag: tagOf(volume),
      })),
    },
  };
};

const checkUsage = async (turn): Promise<void> => {
  const { tenant, other, model, judge } = turn;
  const path = `${api}/os-simple-tenant-usage/${tenant.id}?start=2000-01-01T00:00:00`;
  const wanted = model.where('server', '$project', tenant.id).map(({ id, flavor }) => ({
    instance_id: id,
    vcpus: flavor.vcpus,
    memory_mb: flavor.ram,
    local_gb: flavor.disk + flavor.ephemeral,
  }));
  await eventually(turn, async () => {
    const { server_usages = [] } = (await tenant.read(path)).tenant_usage;
    return differs(
      'the usage',
      wanted,
      server_usages.filter(({ ended_at }) => !ended_at),
    );
  });
  for (const each of [
    path,
    `${api}/os-quota-sets/${tenant.id}`,
    `${api}/limits?tenant_id=${tenant.id}`,
    `${api}/servers?all_tenants=1`,
    `${api}/os-keypairs?user_id=${tenant.caller.id}`,
  ])
    judge(isOk(await other.call('GET', each)) && `${other.name} may read ${each}`);
};

export const checkViews = async (turn): Promise<void> => {
  const { model, tenant, other, random, judge } = turn;
  const server = turn.touched.find((doc) => model.where('server', '$project', tenant.id).includes(doc));
  if (!server || turn.isPreparing || !random.chance(0.5)) return;
  const [below, wanted] = random.pick(Object.entries(viewsOf(turn, server)));
  const path = `${api}/servers/${server.id}${below}`;
  judge(differs(path, wanted, await tenant.read(path)));
  if (random.chance(0.3)) judge(isOk(await other.call('GET', path)) && `${other.name} may read ${path}`);
  if (random.chance(0.4)) await checkGuest(turn, server);
  if (random.chance(0.05)) await checkUsage(turn);
};

/** A deleted server stays in its owner's list of changes, with its history, and in nobody else's. */
export const checkDeleted = async ({ tenant, other, judge }, { id }): Promise<void> => {
  const find = async ({ read }) =>
    (await read(`${api}/servers/detail?changes-since=2000-01-01T00:00:00Z&uuid=${id}`)).servers;
  judge(differs('the deleted server', [{ status: 'DELETED' }], await find(tenant)));
  judge(differs(`the deleted server, for ${other.name},`, [], await find(other)));
  judge(
    (await other.read(`${api}/servers/${id}/os-instance-actions`)) &&
      `${other.name} reads the history of ${id}`,
  );
};

/** By the end of an action's title: its name in the server's history, and the type and status of the last migration. */
const histories = {
  ...Object.fromEntries(
    `reboot pause unpause suspend resume rescue unrescue rebuild shelve unshelve lock unlock createImage createBackup
    changePassword trigger_crash_dump`
      .split(/\s+/)
      .map((name) => [name, [name]]),
  ),
  'os-start': ['start'],
  'os-stop': ['stop'],
  'shoal-growRootDisk': ['growRootDisk'],
  createServer: ['create'],
  deleteServer: ['delete'],
  attachVolume: ['attach_volume'],
  detachVolume: ['detach_volume'],
  attachInterface: ['attach_interface'],
  detachInterface: ['detach_interface'],
  resize: ['resize', { migration_type: 'resize', status: 'finished' }],
  migrate: ['migrate', { migration_type: 'migration', status: 'finished' }],
  confirmResize: ['confirmResize', { status: 'confirmed' }],
  revertResize: ['revertResize', { status: 'reverted' }],
  'os-migrateLive': ['live-migration', { migration_type: 'live-migration', status: 'completed' }],
};

const checkHistory = async (turn, id: string, [action, move], { headers }, by, source): Promise<void> => {
  const isOwn = !by && !turn.isAdmins;
  const path = `${api}/servers/${id}/os-instance-actions/${headers['x-compute-request-id']}`;
  const wanted = {
    action,
    message: null,
    ...(isOwn && { user_id: turn.tenant.caller.id, project_id: turn.tenant.id }),
    events: [{ result: 'Success', host: undefined }],
  };
  const owner =
    turn.cloud.tenants.find((each) => each.id === turn.model.get('server', id)?.$project) ?? turn.tenant;
  await eventually(turn, async () => differs(path, wanted, (await owner.read(path))?.instanceAction));
  if (!move) return;
  const hosts = move.migration_type && {
    source_compute: source,
    dest_compute: turn.model.get('server', id)[hostField],
  };
  await eventually(turn, async () => {
    const [last] = (await turn.read(`${api}/os-migrations?instance_uuid=${id}`)).migrations;
    return differs(
      'the last migration',
      { ...move, ...hosts, instance_uuid: id, project_id: owner.id },
      last,
    );
  });
};

/** The same actions, of which those that Nova lists are then looked up in the history. */
export const withHistory = (actions: Record<string, Action>): Record<string, Action> =>
  Object.fromEntries(
    Object.entries(actions).map(([title, action]) => {
      const entry = histories[title.split(':').at(-1)];
      const plan = async (turn, doc) => {
        const [source, made] = [doc?.[hostField], await action.plan(turn, doc)];
        const after = async (json, answer) => {
          // A growth has no task state, so only the history shows its end.
          if (entry[1] || entry[0] === 'growRootDisk' || turn.random.chance(0.4))
            await checkHistory(turn, doc?.id ?? json.server.id, entry, answer, made.by, source);
          await made.after?.(json, answer);
        };
        return made && { ...made, after };
      };
      return [title, entry ? { ...action, plan } : action];
    }),
  );
