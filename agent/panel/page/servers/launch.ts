/** Launches a server together with what makes it reachable: a key pair, an SSH rule and a floating IP. */
import { createKeyPair, listKeyPairs } from '../access/key-pair.ts';
import { compute, neutron } from '../api.ts';
import {
  associate,
  type FloatingIp,
  listSecurityGroups,
  type Port,
  type SecurityGroup,
} from '../networks/network.ts';
import { ensureDefaultNetwork } from '../networks/routing.ts';
import { atField } from '../ui/form-errors.ts';
import { showFailure } from '../ui/toast.ts';
import { ownFloatingIpKey } from './server.ts';

/** The CLI uses the same group. */
export const sshGroupName = 'shoal-ssh';

export interface LaunchRequest {
  readonly name: string;
  readonly source: { readonly imageId: string } | { readonly volumeId: string };
  readonly flavorId: string;
  /** Undefined selects the project's default network, which is created on first use. */
  readonly networkId: string | undefined;
  readonly groupIds: readonly string[];
  readonly allowsSsh: boolean;
  /** The external network to take a floating IP from. */
  readonly externalId: string | undefined;
  /** A key pair with `isNew` is generated, unless it has a public key. */
  readonly key: { readonly name: string; readonly isNew: boolean; readonly publicKey: string } | undefined;
  readonly userData: string;
}

/** Leaves the rules alone if the user has narrowed them. */
const ensureSshGroup = async (): Promise<string> => {
  const security_group = { name: sshGroupName, description: 'Allows SSH from anywhere.' };
  const group =
    (await listSecurityGroups()).find(({ name }) => name === sshGroupName) ??
    (await neutron.post<{ security_group: SecurityGroup }>('/security-groups', { security_group }))
      .security_group;
  if (!group.security_group_rules.some(({ direction }) => direction === 'ingress')) {
    const rule = { direction: 'ingress', protocol: 'tcp', port_range_min: 22, port_range_max: 22 };
    await neutron.post('/security-group-rules', {
      security_group_rule: { ...rule, security_group_id: group.id },
    });
  }
  return group.id;
};

/** An earlier try of the same form may have created it. */
const ensureKeyPair = async ({ name, publicKey }: NonNullable<LaunchRequest['key']>): Promise<void> => {
  if (!(await listKeyPairs()).some((pair) => pair.name === name)) await createKeyPair(name, publicKey);
};

const allocate = async (floating_network_id: string): Promise<FloatingIp> =>
  (await neutron.post<{ floatingip: FloatingIp }>('/floatingips', { floatingip: { floating_network_id } }))
    .floatingip;

const base64 = (text: string): string =>
  btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''));

const bodyOf = (request: LaunchRequest, groupIds: readonly string[], ip: FloatingIp | undefined): object => ({
  name: request.name,
  flavorRef: request.flavorId,
  ...('imageId' in request.source
    ? { imageRef: request.source.imageId }
    : {
        block_device_mapping_v2: [
          { boot_index: 0, source_type: 'volume', destination_type: 'volume', uuid: request.source.volumeId },
        ],
      }),
  networks: request.networkId ? [{ uuid: request.networkId }] : 'auto',
  security_groups: groupIds.map((name) => ({ name })),
  key_name: request.key?.name,
  user_data: request.userData ? base64(request.userData) : undefined,
  metadata: ip && { [ownFloatingIpKey]: ip.floating_ip_address },
});

const connect = async (serverId: string, ip: FloatingIp): Promise<void> => {
  const [port] = await neutron.list<Port>('/ports', 'ports', { device_id: serverId });
  if (!port) throw new Error('It has no network interface.');
  await associate(ip.id, port.id);
};

/** Returns the server's id. A failure keeps the key pair and the group for the next try, and releases the address. */
export const launch = async (asked: LaunchRequest): Promise<string> => {
  const networkId =
    asked.networkId ??
    (asked.externalId && (await ensureDefaultNetwork(asked.externalId).catch(atField('network'))));
  const request = { ...asked, networkId };
  if (request.key?.isNew)
    await ensureKeyPair(request.key).catch(atField(request.key.publicKey ? 'publicKey' : 'keyName'));
  const sshGroups = request.allowsSsh ? [await ensureSshGroup().catch(atField('ssh'))] : [];
  const ip = request.externalId ? await allocate(request.externalId).catch(atField('floating')) : undefined;
  const release = async (): Promise<unknown> => ip && neutron.delete(`/floatingips/${ip.id}`).catch(() => {});
  const { server } = await compute
    .post<{ server: { id: string } }>('/servers', {
      server: bodyOf(request, [...request.groupIds, ...sshGroups], ip),
    })
    .catch(async (error: unknown) => {
      await release();
      throw error;
    });
  if (ip)
    await connect(server.id, ip).catch(async (error: unknown) => {
      await release();
      showFailure('The server was launched without a floating IP', error);
    });
  return server.id;
};
