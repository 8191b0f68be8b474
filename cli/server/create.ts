/** `shoal server create`. */
import { readFileSync } from 'node:fs';
import { asShoalError, hasCode, ShoalError } from '../../proto/error.ts';
import { computeRoutes } from '../../proto/rest/compute.ts';
import type { Client } from '../client.ts';
import { findByNameOrId } from '../command/find.ts';
import { listImages } from '../command/image.ts';
import { addFloatingIp } from './floating-ip.ts';
import { type ServerRow, showServer, sshForwardOf, waitForStart } from './servers.ts';
import { ensureKeyPair } from './ssh-key.ts';

export interface CreateOptions {
  readonly image: string;
  readonly flavor: string;
  readonly keyName?: string;
  readonly publicKey?: string;
  readonly userData?: string;
  readonly network?: readonly string[];
  readonly securityGroup?: readonly string[];
  /** True: from the default external network. */
  readonly floatingIp?: string | true;
  readonly configDrive?: boolean;
  readonly ssh?: boolean;
  readonly wait?: boolean;
}

interface Named {
  readonly id: string;
  readonly name: string;
}

const sshGroup = { name: 'shoal-ssh', description: 'Allows SSH. Made by "shoal server create --ssh".' };

/** Returns the group's id. Rules that the user has narrowed since are left alone. */
const ensureSshGroup = async (api: Client): Promise<string> => {
  type Group = Named & { readonly rules: readonly unknown[] };
  const path = '/v2.1/os-security-groups';
  const { security_groups } = await api.json<{ security_groups: Group[] }>('compute', 'GET', path);
  const { id, rules } =
    security_groups.find(({ name }) => name === sshGroup.name) ??
    (
      await api.json<{ security_group: Group }>('compute', 'POST', path, {
        json: { security_group: sshGroup },
      })
    ).security_group;
  if (rules.length > 0) return id;
  const security_group_rule = { parent_group_id: id, ip_protocol: 'tcp', from_port: 22, to_port: 22 };
  await api
    .call(computeRoutes.createSecurityGroupRule, { json: { security_group_rule } })
    .catch((thrown: unknown) => {
      // Another command has just added the same rule.
      if (!hasCode(thrown, 'BAD_REQUEST')) throw thrown;
    });
  return id;
};

const findNetworks = async (api: Client, wanted: readonly string[]): Promise<{ uuid: string }[]> => {
  const { networks } = await api.json<{ networks: { id: string; label: string }[] }>(
    'compute',
    'GET',
    '/v2.1/os-networks',
  );
  const named = networks.map(({ id, label }) => ({ id, name: label }));
  return wanted.map((network) => ({ uuid: findByNameOrId('network', named, network).id }));
};

/** Looks up what the user named before it creates a key pair or a group, so a typing error changes nothing. */
const requestOf = async (api: Client, options: CreateOptions): Promise<object> => {
  const { ssh, publicKey, securityGroup } = options;
  const { flavors } = await api.json<{ flavors: Named[] }>('compute', 'GET', '/v2.1/flavors', {
    query: { is_public: 'none' },
  });
  const request = {
    imageRef: findByNameOrId('image', await listImages(api), options.image).id,
    flavorRef: findByNameOrId('flavor', flavors, options.flavor).id,
    networks: options.network && (await findNetworks(api, options.network)),
    user_data: options.userData && readFileSync(options.userData).toString('base64'),
    config_drive: options.configDrive,
    key_name: options.keyName ?? (ssh || publicKey ? await ensureKeyPair(api, publicKey) : undefined),
  };
  const groups = ssh ? [...(securityGroup ?? ['default']), await ensureSshGroup(api)] : securityGroup;
  return { ...request, security_groups: groups?.map((name) => ({ name })) };
};

export const createServer = async (api: Client, name: string, options: CreateOptions): Promise<ServerRow> => {
  const { ssh, floatingIp } = options;
  const json = { server: { name, ...(await requestOf(api, options)) } };
  const { id } = (await api.json<{ server: Named }>('compute', 'POST', '/v2.1/servers', { json })).server;
  if (options.wait || ssh || floatingIp) await waitForStart(api, id);
  if (floatingIp || (ssh && !(await sshForwardOf(api, id))))
    await addFloatingIp(api, id, floatingIp === true ? undefined : floatingIp).catch((cause: unknown) => {
      const { code, message } = asShoalError(cause);
      throw new ShoalError(code, `Server "${name}" is running, but it got no floating IP: ${message}`, {
        cause,
      });
    });
  return showServer(api, id);
};
