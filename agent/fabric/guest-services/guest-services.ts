/** Keeps the agent's listeners open in the services namespace of each network that has a local port. */

import { ShoalError } from '../../../proto/error.ts';
import type { Failures } from '../plan/failures.ts';
import type { HostPlan } from '../plan/plan-host.ts';
import type { Fabric, MetadataHandler } from '../port.ts';
import type { PortSpec } from '../spec/topology.ts';
import type { Namespace } from '../system/command.ts';
import { openListeners } from './listeners.ts';
import { probeGuest } from './probe.ts';

export interface GuestServices extends Pick<Fabric, 'serveMetadata' | 'probe'> {
  /** One call at a time. */
  follow(plan: HostPlan, namespaces: ReadonlyMap<string, Namespace>, failures: Failures): Promise<void>;
  close(): void;
}

export const openGuestServices = (parts: {
  localPorts(): readonly PortSpec[];
  readonly resolvers: readonly string[];
}): GuestServices => {
  /** By the inode of the namespace, which cannot be reused while a socket is open in it. */
  const closers = new Map<string, () => void>();
  const byNetwork = new Map<string, Namespace>();
  let handler: MetadataHandler = (_port, _request, response) => void response.writeHead(503).end();
  const metadata: MetadataHandler = (...call) => handler(...call);

  const closeAllBut = (kept: readonly string[]): void => {
    for (const [inode, close] of closers) {
      if (kept.includes(inode)) continue;
      close();
      closers.delete(inode);
    }
  };

  return {
    async follow(plan, namespaces, failures) {
      closeAllBut([...namespaces.values()].map(({ inode }) => inode));
      byNetwork.clear();
      for (const { name, servesNetworkId } of plan.namespaces) {
        const namespace = namespaces.get(name);
        if (servesNetworkId && namespace) byNetwork.set(servesNetworkId, namespace);
      }
      for (const { name, subject, servesNetworkId } of plan.namespaces) {
        const namespace = namespaces.get(name);
        if (!servesNetworkId || !namespace || closers.has(namespace.inode)) continue;
        const ports = (): PortSpec[] =>
          parts.localPorts().filter(({ networkId }) => networkId === servesNetworkId);
        const opening = openListeners({ ports, metadata, resolvers: parts.resolvers }, namespace);
        await failures.attempt(
          subject,
          opening.then((close) => closers.set(namespace.inode, close)),
        );
      }
    },
    serveMetadata(next) {
      handler = next;
    },
    async probe(portId, what) {
      const port = parts.localPorts().find(({ id }) => id === portId);
      const namespace = port && byNetwork.get(port.networkId);
      if (!namespace) throw new ShoalError('BUSY', `Port ${portId} is not wired up on this host`);
      return probeGuest(namespace, port, what);
    },
    close: () => closeAllBut([]),
  };
};
