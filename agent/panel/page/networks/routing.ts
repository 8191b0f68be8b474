/** Which of the project's networks have a way out, which a floating IP needs. */
import { all, neutron } from '../api.ts';
import { session } from '../session.ts';
import { isRouterInterface, listPorts, listRouters, type Network, type Router } from './network.ts';

/** The router of each network that has one, by the network's id. */
export const routersByNetwork = async (): Promise<Map<string, Router | undefined>> => {
  const { ports, routers } = await all({ ports: listPorts(), routers: listRouters() });
  return new Map(
    ports
      .filter(isRouterInterface)
      .map((port) => [port.network_id, routers.find(({ id }) => id === port.device_id)]),
  );
};

/** Returns the id of the project's default network. The API routes it only if an external network is the default. */
export const ensureDefaultNetwork = async (externalId: string): Promise<string> => {
  const { id } = await neutron.get<Network>(
    `/auto-allocated-topology/${session().project.id}`,
    'auto_allocated_topology',
  );
  const present = (await routersByNetwork()).get(id);
  const external_gateway_info = { network_id: externalId };
  if (present && !present.external_gateway_info)
    await neutron.put(`/routers/${present.id}`, { router: { external_gateway_info } });
  if (present) return id;
  const { router } = await neutron.post<{ router: Router }>('/routers', {
    router: { name: 'shoal-router', external_gateway_info },
  });
  for (const subnet_id of (await neutron.get<Network>(`/networks/${id}`, 'network')).subnets)
    await neutron.put(`/routers/${router.id}/add_router_interface`, { subnet_id });
  return id;
};
