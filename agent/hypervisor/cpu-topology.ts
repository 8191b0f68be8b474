/** Arranges a machine's vCPUs in sockets, cores and threads. Pure. */
import type { TopologyRequest } from './hardware-options.ts';

export type Topology = Readonly<Record<'sockets' | 'cores' | 'threads', number>>;

const divisorsOf = (count: number): number[] =>
  Array.from({ length: count }, (_, index) => index + 1).filter((each) => count % each === 0);

/**
 * As in Nova, a highest number binds and a preferred one does not. Of the arrangements that meet the most preferences,
 * the one with the fewest threads and then the fewest sockets wins. Undefined if none is within the highest numbers.
 */
export const chooseTopology = (vcpus: number, request: TopologyRequest): Topology | undefined => {
  const { cpuSocketsMax = vcpus, cpuCoresMax = vcpus, cpuThreadsMax = vcpus } = request;
  const matches = ({ sockets, cores, threads }: Topology): number =>
    Number(sockets === request.cpuSockets) +
    Number(cores === request.cpuCores) +
    Number(threads === request.cpuThreads);
  return divisorsOf(vcpus)
    .flatMap((threads) =>
      divisorsOf(vcpus / threads).map((sockets) => ({ sockets, cores: vcpus / threads / sockets, threads })),
    )
    .filter(
      (each) => each.sockets <= cpuSocketsMax && each.cores <= cpuCoresMax && each.threads <= cpuThreadsMax,
    )
    .sort((a, b) => matches(b) - matches(a))[0];
};
