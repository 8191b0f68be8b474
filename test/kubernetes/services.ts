/**
 * What the cloud controller manager asks for to give a Service its load balancer. Like the controller, each pass compares
 * the answers with the Service and changes what differs, so a field that does not come back as it was sent shows as a change.
 */
import { isDeepStrictEqual } from 'node:util';
import { until } from '../until.ts';
import { orMissing } from './client.ts';

const timeouts = {
  timeout_client_data: 50_000,
  timeout_member_connect: 5_000,
  timeout_member_data: 50_000,
  timeout_tcp_inspect: 0,
};

const nameOf = (service) => `kube_service_kubernetes_default_${service.name}`;
const groupNameOf = (service) => `lb-sg-uid-default-${service.name}`;
const differs = (shown, wanted) =>
  Object.entries(wanted).some(([key, value]) => !isDeepStrictEqual(shown[key], value));

/** A Service has `name`, `ports`, and perhaps `sourceRanges`, `healthPort`, `isSticky`, `poolProtocol` and `sharesId`. */
export const openServices = ({ neutron, octavia }, settings) => {
  const active = (id) =>
    until('the load balancer is ACTIVE', { everyMs: 300 }, async () => {
      const { loadbalancer } = await octavia.get(`loadbalancers/${id}`);
      if (loadbalancer.provisioning_status === 'ERROR') throw new Error('The load balancer is in ERROR');
      return loadbalancer.provisioning_status === 'ACTIVE' && loadbalancer;
    });
  const find = async (service) =>
    service.sharesId
      ? (await octavia.get(`loadbalancers/${service.sharesId}`)).loadbalancer
      : (await octavia.list('loadbalancers', { name: nameOf(service) }))[0];
  const floatingIpOf = async ({ vip_port_id }) =>
    (await neutron.list('floatingips', { port_id: vip_port_id }))[0];

  /** The parts for one port of a Service. */
  const plan = (service, { protocol, port, nodePort }, at, nodes) => {
    const name = (kind) => `${kind}_${at}_${nameOf(service)}`;
    const check = service.healthPort
      ? { type: 'HTTP', url_path: '/healthz', http_method: 'GET', expected_codes: '200' }
      : { type: protocol === 'UDP' ? 'UDP-CONNECT' : 'TCP' };
    return {
      key: { name: name('listener'), protocol, protocol_port: port },
      listener: {
        ...{ connection_limit: -1, tags: [nameOf(service)], ...timeouts },
        allowed_cidrs: service.sourceRanges ?? ['0.0.0.0/0'],
      },
      pool: {
        ...{
          name: name('pool'),
          protocol: service.poolProtocol ?? protocol,
          lb_algorithm: settings['lb-method'] ?? 'ROUND_ROBIN',
        },
        session_persistence: service.isSticky && { type: 'SOURCE_IP' },
      },
      members: nodes.map(({ name, address, subnetId }) => ({
        ...{ name, address, protocol_port: nodePort, subnet_id: subnetId },
        monitor_port: service.healthPort,
      })),
      check,
      monitor: settings['create-monitor'] === 'true' && {
        ...{ name: name('monitor'), max_retries: 1, max_retries_down: 3 },
        delay: Number.parseInt(settings['monitor-delay'], 10),
        timeout: Number.parseInt(settings['monitor-timeout'], 10),
      },
    };
  };

  const create = async (service, plans, vip_subnet_id) => {
    const listeners = plans.map(({ key, listener, pool, members, check, monitor }) => ({
      ...{ ...key, ...listener },
      default_pool: { ...pool, members, ...(monitor && { healthmonitor: { ...check, ...monitor } }) },
    }));
    const loadbalancer = {
      ...{ name: nameOf(service), tags: [nameOf(service)], provider: settings['lb-provider'] ?? 'amphora' },
      ...{ description: `Service default/${service.name}`, vip_subnet_id, listeners },
    };
    return active((await octavia.post('loadbalancers', { loadbalancer })).loadbalancer.id);
  };

  /** Calls that change one load balancer. Each waits until it is ACTIVE again. */
  const editor = (id) => {
    const change = async (request) => {
      const answer = await request;
      await active(id);
      return answer;
    };
    const add = async (kind, fields) => (await change(octavia.post(`${kind}s`, { [kind]: fields })))[kind];
    const update = async (kind, shown, wanted) => {
      if (differs(shown, wanted)) await change(octavia.put(`${kind}s/${shown.id}`, { [kind]: wanted }));
    };
    const drop = (kind, part) => part && change(octavia.delete(`${kind}s/${part.id}`));
    const poolOf = async (listener) =>
      (await octavia.list('pools', { loadbalancer_id: id })).find(({ listeners }) =>
        listeners.some((each) => each.id === listener.id),
      );

    const ensurePool = async (listener, wanted) => {
      const pool = await poolOf(listener);
      if (pool?.protocol === wanted.protocol) return pool;
      await drop('pool', pool);
      return add('pool', { ...wanted, listener_id: listener.id });
    };
    const ensureMembers = async (pool, members) => {
      const keys = (list) =>
        list
          .map((each) => `${each.name} ${each.address} ${each.protocol_port} ${each.monitor_port ?? 0}`)
          .sort();
      const path = `pools/${pool.id}/members`;
      if (!isDeepStrictEqual(keys(await octavia.list(path)), keys(members)))
        await change(octavia.put(path, { members }, [202]));
    };
    const ensureMonitor = async ({ id: pool_id, healthmonitor_id }, check, wanted) => {
      const shown =
        healthmonitor_id && (await octavia.get(`healthmonitors/${healthmonitor_id}`)).healthmonitor;
      if (wanted && shown?.type === check.type) return update('healthmonitor', shown, wanted);
      await drop('healthmonitor', shown);
      if (wanted) await add('healthmonitor', { ...check, ...wanted, pool_id });
    };

    return {
      setTags: (shown, tags) => update('loadbalancer', shown, { tags }),
      /** Leaves the Service with exactly the planned listeners. */
      async apply(service, plans) {
        const stale = new Set(await octavia.list('listeners', { loadbalancer_id: id }));
        for (const { key, listener: wanted, pool, members, check, monitor } of plans) {
          const found = [...stale].find(
            ({ protocol, protocol_port }) => protocol === key.protocol && protocol_port === key.protocol_port,
          );
          stale.delete(found);
          if (found) await update('listener', found, wanted);
          const listener = found ?? (await add('listener', { ...key, ...wanted, loadbalancer_id: id }));
          const present = await ensurePool(listener, pool);
          await ensureMembers(present, members);
          await ensureMonitor(present, check, monitor);
        }
        for (const listener of [...stale].filter(({ tags }) => tags.includes(nameOf(service)))) {
          await drop('pool', await poolOf(listener));
          await drop('listener', listener);
        }
      },
    };
  };

  const firstExternalId = async () => {
    const { id } = (await neutron.list('networks')).find(
      (network) => network['router:external'] && network.subnets.length > 0,
    );
    // It takes the network also if its subnets are hidden.
    await neutron.list('subnets', { network_id: id });
    return id;
  };

  const addFloatingIp = async ({ vip_port_id }) => {
    const floatingip = {
      floating_network_id: settings['floating-network-id'] ?? (await firstExternalId()),
      port_id: vip_port_id,
      description: 'For a Service',
    };
    return (await neutron.post('floatingips', { floatingip })).floatingip;
  };

  const setGroups = (port, security_groups) => neutron.put(`ports/${port.id}`, { port: { security_groups } });

  /** The controller also deletes the new group's two rules for outbound traffic. */
  const openNodePorts = async (service, nodes) => {
    const name = groupNameOf(service);
    const { id } =
      (await neutron.list('security-groups', { name }))[0] ??
      (await neutron.post('security-groups', { security_group: { name } })).security_group;
    const { subnet } = await neutron.get(`subnets/${nodes[0].subnetId}`);
    const health = service.healthPort ? [{ protocol: 'TCP', nodePort: service.healthPort }] : [];
    const wanted = [...health, ...service.ports].map(({ protocol, nodePort }) => ({
      ...{ direction: 'ingress', ethertype: 'IPv4', protocol: protocol.toLowerCase() },
      ...{ remote_ip_prefix: subnet.cidr, port_range_min: nodePort, port_range_max: nodePort },
    }));
    const rules = await neutron.list('security-group-rules', { security_group_id: id });
    for (const rule of wanted.filter((each) => rules.every((shown) => differs(shown, each))))
      await neutron.post('security-group-rules', { security_group_rule: { ...rule, security_group_id: id } });
    for (const rule of rules.filter((shown) => wanted.every((each) => differs(shown, each))))
      await neutron.delete(`security-group-rules/${rule.id}`);
    for (const node of nodes)
      for (const port of await neutron.list('ports', { device_id: node.id }))
        if (port.port_security_enabled && !port.security_groups.includes(id))
          await setGroups(port, [...port.security_groups, id]);
  };

  const closeNodePorts = async (service) => {
    for (const { id } of await neutron.list('security-groups', { name: groupNameOf(service) })) {
      for (const port of await neutron.list('ports', { security_groups: id }))
        await setGroups(
          port,
          port.security_groups.filter((each) => each !== id),
        );
      await neutron.delete(`security-groups/${id}`);
    }
  };

  return {
    /** Resolves with the load balancer, and its public `address`. */
    async ensure(service, nodes) {
      const plans = service.ports.map((port, at) => plan(service, port, at, nodes));
      const found = await find(service);
      const balancer = found ?? (await create(service, plans, nodes[0].subnetId));
      if (balancer.provisioning_status !== 'ACTIVE') throw new Error(`It is ${balancer.provisioning_status}`);
      const edit = editor(balancer.id);
      if (found) await edit.apply(service, plans);
      const floatingIp = (await floatingIpOf(balancer)) ?? (await addFloatingIp(balancer));
      await edit.setTags(balancer, [...new Set([...balancer.tags, nameOf(service)])]);
      if (settings['manage-security-groups'] === 'true') await openNodePorts(service, nodes);
      else await closeNodePorts(service);
      return { ...balancer, address: floatingIp.floating_ip_address };
    },
    async remove(service) {
      const balancer = await find(service);
      const others = balancer.tags.filter((tag) => tag !== nameOf(service));
      if (others.length > 0) {
        await editor(balancer.id).apply(service, []);
        await editor(balancer.id).setTags(balancer, others);
      } else {
        await neutron.delete(`floatingips/${(await floatingIpOf(balancer)).id}`);
        await octavia.delete(`loadbalancers/${balancer.id}?cascade=true`);
        await until(
          'it is gone',
          { everyMs: 300 },
          async () => !(await octavia.get(`loadbalancers/${balancer.id}`).catch(orMissing)),
        );
      }
      await closeNodePorts(service);
    },
  };
};
