/** Which of the project's networks have a way out, which a floating IP needs. */
import { all } from '../api.ts';
import { isRouterInterface, listPorts, listRouters, type Router } from './network.ts';

/** The router of each network that has one, by the network's id. */
export const routersByNetwork = async (): Promise<Map<string, Router | undefined>> => {
  const { ports, routers } = await all({ ports: listPorts(), routers: listRouters() });
  return new Map(
    ports
      .filter(isRouterInterface)
      .map((port) => [port.network_id, routers.find(({ id }) => id === port.device_id)]),
  );
};
