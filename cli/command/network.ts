/** shoal network: create, list, show, set, delete, subnets, the LAN, and a server's interfaces. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { shareNetwork, unshareNetwork } from '../../proto/client/lan.ts';
import { attachNetwork, neutron, type Pool, parsePool } from '../../proto/client/network.ts';
import { ShoalError } from '../../proto/error.ts';
import type { Network } from '../../proto/rest/network/answers.ts';
import type { Client } from '../client.ts';
import type { LanOptions } from '../network/lan.ts';
import { addSubnet, freeCidr, networks, planSubnets, type SubnetOptions } from '../network/networks.ts';
import { detachNetwork, routers } from '../network/routers.ts';
import { repeatable, wholeNumber } from '../option-values.ts';
import { findByNameOrId } from '../resource/find.ts';
import { find } from '../resource/kind.ts';
import { findProjectId } from '../resource/project.ts';
import { follow, type Requested } from '../server/instance-actions.ts';
import { servers } from '../server/servers.ts';
import { withProject } from './options.ts';
import { addCommonVerbs, addRename, changing, verb } from './verbs.ts';

interface CreateOptions extends SubnetOptions {
  readonly subnet?: readonly string[] | false;
  readonly router?: string;
  readonly description?: string;
  readonly mtu?: number;
  readonly shared?: true;
  readonly external?: true;
  readonly default?: true;
  readonly provider?: string;
  readonly vlan?: number;
}

const poolOf = (text: string): Pool => {
  const pool = parsePool(text);
  if (pool) return pool;
  throw new InvalidArgumentError('Write it as FIRST-LAST, such as 192.0.2.100-192.0.2.199.');
};

const withSubnetOptions = (command: Command): Command =>
  command
    .option(
      '--pool <first-last>',
      'addresses that it may hand out; repeatable (default: all of the subnet)',
      (text, earlier: readonly Pool[] = []) => [...earlier, poolOf(text)],
    )
    .option('--gateway <address>', "a subnet's gateway; repeatable (default: its first address)", repeatable)
    .option('--dns <address>', "a name server; repeatable (default: the cloud's own)", repeatable);

const fieldsOf = ({ description, mtu, shared, external, provider, vlan, ...more }: CreateOptions) => ({
  ...{ description, mtu, shared, 'router:external': external, is_default: more.default },
  'provider:network_type': vlan === undefined ? provider && 'flat' : 'vlan',
  'provider:physical_network': provider,
  'provider:segmentation_id': vlan,
});

/** If a subnet or the router refuses, the network is deleted again. */
const create = async (api: Client, [name]: string[], options: CreateOptions): Promise<Network> => {
  if (options.subnet === undefined && (options.external || options.provider))
    throw new ShoalError('BAD_REQUEST', 'Give the range of an external or provider network with --subnet');
  const router = options.router === undefined ? undefined : await find(api, routers, options.router);
  const planned = await planSubnets((options.subnet ?? [await freeCidr(api)]) || [], options);
  const network = await networks.create(api, { name, project_id: api.ownerId, ...fieldsOf(options) });
  try {
    for (const fields of planned) await addSubnet(api, network, fields);
    if (router) await attachNetwork(api, router.id, await networks.show(api, network.id));
    return network;
  } catch (thrown) {
    if (router) await detachNetwork(api, router, network).catch(() => {});
    await networks.remove(api, network).catch(() => {});
    throw thrown;
  }
};

const addInterfaceVerbs = (network: Command): void => {
  changing(
    verb(network, 'attach <network> <server>', 'give a server an interface on a network').option(
      '--fixed-ip <address>',
      'its address (default: a free one)',
    ),
    servers,
    async (api, [wanted = '', server = ''], { fixedIp }: { fixedIp?: string }) => {
      const [{ id: net_id }, { id }] = [await find(api, networks, wanted), await find(api, servers, server)];
      const interfaceAttachment = {
        net_id,
        fixed_ips: fixedIp === undefined ? undefined : [{ ip_address: fixedIp }],
      };
      await api.compute.call('POST /servers/:serverId/os-interface', {
        serverId: id,
        body: { interfaceAttachment },
      });
      return { id };
    },
  );
  changing(
    verb(network, 'detach <network> <server>', "remove a server's interfaces on a network"),
    servers,
    async (api, [wanted = '', server = '']) => {
      const [{ id: network_id }, { id }] = [
        await find(api, networks, wanted),
        await find(api, servers, server),
      ];
      const attached = () => neutron.port.query(api, { network_id, device_id: id });
      const found = await attached();
      if (found.length === 0)
        throw new ShoalError('NOT_FOUND', `Server "${server}" is not on network "${wanted}"`);
      const requests: Requested[] = [];
      for (const { id: portId } of found) {
        const sent = api.compute.send('DELETE /servers/:serverId/os-interface/:portId', {
          serverId: id,
          portId,
        });
        requests.push(await follow(api, id, sent));
      }
      return {
        id,
        async until() {
          await Promise.all(requests.map(({ pending }) => pending()));
          return (await attached()).length > 0 ? 'the guest still holds the interface' : undefined;
        },
      };
    },
  );
};

export const networkCommands = (program: Command): void => {
  const network = program.command('network').description('manage networks and their subnets');
  const creating = withProject(verb(network, 'create <name>', 'create a network with its subnets'), {
    adminNamesOwner: true,
  })
    .option('--subnet <cidr>', 'an IPv4 or IPv6 range; repeatable (default: a free 10.N.0.0/24)', repeatable)
    .option('--no-subnet', 'create it without a subnet');

  changing(
    withSubnetOptions(creating)
      .option('--router <router>', 'attach it to this router')
      .option('--description <text>', 'description')
      .option('--mtu <bytes>', 'largest packet', wholeNumber)
      .option('--shared', "let all projects' servers join it (admins only)")
      .option('--external', 'let routers and floating IPs use it (admins only)')
      .addOption(
        new Option('--default', 'make it the default external network (admins only)').implies({
          external: true,
        }),
      )
      .option('--provider <name>', 'put it on this physical network of the hosts (admins only)')
      .option('--vlan <id>', 'with this VLAN tag (admins only)', wholeNumber),
    networks,
    create,
  );
  changing(
    verb(network, 'connect-lan', "give servers addresses on the hosts' own LAN (admins only)")
      .argument('[first-last]', 'addresses of the LAN that nothing else uses, also no DHCP server', poolOf)
      .addOption(
        new Option(
          '--dhcp <server>',
          'who gives servers on the LAN their addresses; lan needs no range, and gives up security groups (default: as before, at first shoal)',
        ).choices(['shoal', 'lan']),
      )
      .option('--gateway <address>', "the LAN's router (default: this machine's)")
      .option('--subnet <cidr>', "the LAN's prefix (default: this machine's that has the addresses)")
      .option('--name <name>', 'of a new external network (default: public)')
      .hook('preAction', (command) => {
        if (command.args.length === 0 && command.opts<LanOptions>().dhcp === undefined)
          command.error("error: missing required argument 'first-last'. Give it, or --dhcp lan");
      }),
    networks,
    async (api, [range], options: LanOptions) =>
      (await import('../network/lan.ts')).connectLan(
        api,
        range === undefined ? undefined : poolOf(range),
        options,
      ),
  );
  for (const [name, description, change] of [
    ['share', 'let a project put servers directly on a network, such as the LAN', shareNetwork],
    ['unshare', 'stop sharing a network with a project', unshareNetwork],
  ] as const)
    changing(
      verb(network, `${name} <network> <project>`, description),
      networks,
      async (api, [wanted = '', project = '']) => {
        const found = await find(api, networks, wanted);
        await change(api, found.id, await findProjectId(api, project));
        return found;
      },
    );
  addCommonVerbs(network, networks, 'delete networks and their subnets');
  addRename(network, networks);

  changing(
    withSubnetOptions(verb(network, 'add-subnet <network> <cidr>', 'add an IPv4 or IPv6 range')),
    networks,
    async (api, [wanted = '', cidr = ''], options: SubnetOptions) => {
      const found = await find(api, networks, wanted);
      for (const fields of await planSubnets([cidr], options)) await addSubnet(api, found, fields);
      return found;
    },
  );
  changing(
    verb(network, 'remove-subnet <network> <subnet>', 'remove a subnet, by its range, name or id'),
    networks,
    async (api, [wanted = '', subnet = '']) => {
      const found = await find(api, networks, wanted);
      const all = await neutron.subnet.query(api, { network_id: found.id });
      await neutron.subnet.remove(
        api,
        all.find(({ cidr }) => cidr === subnet) ?? findByNameOrId('subnet', all, subnet),
      );
      return found;
    },
  );
  addInterfaceVerbs(network);
};
