/** Floating IPs and their port forwardings, and Compute's proxies for them and for security groups. */
import { network as api } from '../../whole/tenants.ts';
import { type Area, creation, inApi, on, record, removal, update } from '../action.ts';
import { without } from '../compare.ts';
import { dataPlaneMatches } from './data-plane.ts';
import { addGroupRules, isPlain, labels, neutron, newPortNumber, routersOn } from './network-model.ts';
import { isLockedOut, portsOf } from './server-states.ts';

const forwardingsOf = (model, { id }) => model.where('forwarding', '$parent', id);
const routerFor = (model, port, address?) => {
  const ip = port?.fixed_ips.find(({ ip_address }) => ip_address === (address ?? ip_address));
  return ip && routersOn(model, ip.subnet_id).find((router) => router.external_gateway_info);
};
const routerOf = (ip, model) => {
  const [{ internal_port_id: id = ip.port_id, internal_ip_address: address = ip.fixed_ip_address } = {}] =
    forwardingsOf(model, ip);
  return id ? (routerFor(model, model.get('port', id), address)?.id ?? 'a router that leads there') : null;
};
const hasOneAddress = (port) => isPlain(port) && port.fixed_ips.length === 1;

const kinds = {
  floatingip: neutron('floatingips', {
    weight: 3,
    filters: ['description', 'port_id', 'floating_ip_address'],
    refs: { port_id: ['port', 'clear'] },
    ignored: ['port_details'],
    derived: {
      router_id: (ip, model) => routerOf({ ...ip, fixed_ip_address: ip.$address }, model),
      fixed_ip_address: (ip) => (ip.port_id ? ip.$address : null),
      status: (ip, model) => (ip.port_id || forwardingsOf(model, ip).length > 0 ? 'ACTIVE' : 'DOWN'),
      port_forwardings: (ip, model) =>
        forwardingsOf(model, ip).map(({ protocol, external_port }) => ({ protocol, external_port })),
    },
  }),
  forwarding: {
    weight: 2,
    refs: { internal_port_id: ['port', 'cascade'], $parent: ['floatingip', 'refuse'] },
    ignored: ['external_port_range', 'internal_port_range'],
    async list({ model, read }) {
      const docs = [];
      for (const { id, $project } of model.all('floatingip'))
        for (const doc of (await read(`${api}/floatingips/${id}/port_forwardings`))?.port_forwardings ?? [])
          docs.push({ ...doc, $project, $parent: id, $path: [id, doc.id] });
      return docs;
    },
  },
};

const associating = ({ model }, ip, port) => ({
  shows: { port_id: port.id, $address: port.fixed_ips[0].ip_address },
  refused:
    !routerFor(model, port) ||
    forwardingsOf(model, ip).length > 0 ||
    model.where('forwarding', 'internal_port_id', port.id).length > 0 ||
    model.where('floatingip', 'port_id', port.id).some((other) => other !== ip),
});
const isTarget = (port) => hasOneAddress(port) || port.device_owner === 'Octavia';

const actions = {
  ...record('Floatingip', 'floatingip', 'floatingip', {
    create(turn) {
      const fields = { floating_network_id: turn.tenant.outsideId, description: turn.name() };
      const port = turn.flag() && turn.pick('port', isTarget);
      return port
        ? { fields: { ...fields, port_id: port.id }, ...associating(turn, {}, port) }
        : { fields, shows: { port_id: null } };
    },
    change(turn, ip) {
      if (turn.random.chance(0.3))
        return { fields: turn.flag() ? { port_id: null } : { description: turn.name() } };
      const port = turn.pick('port', isTarget);
      return { fields: { port_id: port.id }, ...associating(turn, ip, port) };
    },
  }),
  ...record('PortForwarding', 'forwarding', 'port_forwarding', {
    parent: 'floatingip',
    create(turn, ip) {
      const { model, random } = turn;
      const port = turn.pick('port', hasOneAddress);
      const router = routerFor(model, port);
      return {
        fields: {
          protocol: random.pick(['tcp', 'udp']),
          internal_port_id: port.id,
          external_port: newPortNumber(turn),
          internal_port: newPortNumber(turn),
        },
        shows: { internal_ip_address: port.fixed_ips[0].ip_address },
        refused:
          ip.port_id ||
          !router ||
          (ip.router_id ?? router.id) !== router.id ||
          model.where('floatingip', 'port_id', port.id).length > 0,
      };
    },
    change: (turn) => ({
      fields: turn.some({
        description: turn.name(),
        external_port: newPortNumber(turn),
        internal_port: newPortNumber(turn),
      }),
    }),
  }),
};
actions.updateFloatingip.weight = 3;

const changeGroups = (isAdding: boolean) =>
  on('server', (turn, server) => {
    const group = turn.pick('securityGroup');
    const ports = portsOf(turn.model, server);
    const isOn = ({ security_groups }) => security_groups.includes(group.id);
    return (
      ports.length > 0 && {
        body: { [isAdding ? 'addSecurityGroup' : 'removeSecurityGroup']: { name: group.id } },
        refused: isAdding ? ports.some((port) => !port.port_security_enabled) : !ports.some(isOn),
        may: /locked|already/,
        effect() {
          for (const port of ports)
            port.security_groups = without(port.security_groups, group.id).concat(isAdding ? group.id : []);
        },
      }
    );
  });

const proxies = {
  createFloatingIp: creation('floatingip', 'floating_ip', ({ tenant }) => ({
    body: { pool: 'outside' },
    shows: { port_id: null, project_id: tenant.id },
  })),
  deleteFloatingIp: removal('floatingip'),
  'actOnServer:addFloatingIp': on('server', (turn, server) => {
    const [ip, ports] = [turn.pick('floatingip'), portsOf(turn.model, server)];
    if (ports.length !== 1 || !hasOneAddress(ports[0])) return undefined;
    const { shows, refused } = associating(turn, ip, ports[0]);
    return {
      version: 43,
      body: { addFloatingIp: { address: ip.floating_ip_address } },
      refused,
      may: /locked/,
      effect: () => Object.assign(ip, shows),
    };
  }),
  'actOnServer:removeFloatingIp': on('server', (turn, server) => {
    const ip = turn.own('floatingip');
    return {
      version: 43,
      body: { removeFloatingIp: { address: ip.floating_ip_address } },
      refused: !portsOf(turn.model, server).some(({ id }) => id === ip.port_id),
      may: /locked/,
      effect: () => Object.assign(ip, { port_id: null }),
    };
  }),
  'actOnServer:addFixedIp': on(
    'server',
    (turn, server) => {
      const [port, other] = portsOf(turn.model, server);
      return (
        port?.fixed_ips.length === 1 &&
        !other && {
          version: 43,
          body: { addFixedIp: { networkId: port.network_id } },
          refused: isLockedOut(server),
          effect() {
            const [{ ip_address }] = port.fixed_ips;
            port.fixed_ips = (ips) => ips.length === 2 && ips.some((ip) => ip.ip_address === ip_address);
          },
        }
      );
    },
    { weight: 0.5 },
  ),
  'actOnServer:removeFixedIp': on('server', ({ model }, server) => {
    const port = portsOf(model, server).find(({ fixed_ips }) => fixed_ips.length > 1);
    const [kept, { ip_address: address } = {}] = port?.fixed_ips ?? [];
    return (
      port && {
        version: 43,
        body: { removeFixedIp: { address } },
        refused:
          isLockedOut(server) ||
          model.where('floatingip', 'port_id', port.id).some((ip) => ip.fixed_ip_address === address),
        effect() {
          port.fixed_ips = [kept];
          model.drop(...model.where('forwarding', 'internal_ip_address', address));
        },
      }
    );
  }),
  'actOnServer:addSecurityGroup': changeGroups(true),
  'actOnServer:removeSecurityGroup': changeGroups(false),
  createSecurityGroup: creation('securityGroup', 'security_group', (turn) => ({
    fields: labels(turn),
    effect: (group) => addGroupRules(turn.model, group),
  })),
  updateSecurityGroup: update('securityGroup', 'security_group', (turn, group) => ({
    fields: labels(turn),
    refused: group.name === 'default',
  })),
  deleteSecurityGroup: removal('securityGroup', (_turn, group) =>
    group.name === 'default' ? { refused: true } : {},
  ),
  createSecurityGroupRule: creation('rule', 'security_group_rule', (turn) => {
    const [{ id }, number, cidr] = [turn.pick('securityGroup'), newPortNumber(turn), '192.0.2.0/25'];
    return {
      body: {
        security_group_rule: {
          parent_group_id: id,
          ip_protocol: 'tcp',
          from_port: number,
          to_port: number,
          cidr,
        },
      },
      shows: {
        security_group_id: id,
        direction: 'ingress',
        protocol: 'tcp',
        port_range_min: number,
        port_range_max: number,
        remote_ip_prefix: cidr,
      },
    };
  }),
  deleteSecurityGroupRule: removal('rule'),
};

export const floatingIps: Area = {
  kinds,
  actions: { ...inApi('network ', actions), ...inApi('compute ', proxies) },
  laws: [dataPlaneMatches],
};
