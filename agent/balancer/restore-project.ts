/** The load balancers that a project lacks of its saved ones. Each comes back whole, with new ids for all its parts. */
import { revivedNotes } from '../../proto/copy-result.ts';
import { ShoalError } from '../../proto/error.ts';
import { getSubnet } from '../network/model/access.ts';
import { ports, subnets } from '../network/model/collections.ts';
import { newResource } from '../network/model/new-resource.ts';
import type { PortRecord } from '../network/records.ts';
import { associateAgain, makePort } from '../network/restore/restore-ports.ts';
import { type NetworkRestore, refusal } from '../network/restore/saved-network.ts';
import type { Transaction } from '../network/store/port.ts';
import { balancers, listeners, monitors, pools, whenNew } from './collections.ts';
import { checkQuota } from './quotas.ts';
import type { BalancerRecord, MemberRecord, Tree } from './records.ts';
import { countMembers } from './resources/members.ts';
import { revise } from './resources/parts.ts';
import { claimVip } from './resources/vip.ts';

/** The project's copy of each subnet, or the original if it may still use that. */
const currentSubnets = async (work: NetworkRestore, { pools }: Tree): Promise<Map<string, string>> => {
  const found = new Map<string, string>();
  for (const id of new Set(
    pools.flatMap(({ members }) => members.flatMap(({ subnetId }) => subnetId ?? [])),
  )) {
    const subnet =
      (await work.records.current(subnets, id)) ??
      (await getSubnet(work.store.reader(), work.caller, id).catch(refusal));
    if (!(subnet instanceof ShoalError)) found.set(id, subnet.id);
  }
  return found;
};

const insertTree = async (
  { records, caller }: NetworkRestore,
  tx: Transaction,
  saved: Tree,
  record: BalancerRecord,
  port: PortRecord,
  subnetIds: ReadonlyMap<string, string>,
): Promise<BalancerRecord> => {
  const { address, isAdopted } = saved.balancer.vip;
  const sameVersion = port.fixedIps.filter((ip) => ip.address.includes(':') === address.includes(':'));
  const ip = sameVersion.find((each) => each.address === address) ?? sameVersion[0];
  if (!ip) throw new ShoalError('CONFLICT', `Its network has no subnet for ${address}`);
  const vip = {
    ...(await claimVip(tx, caller, record, { vip_port_id: port.id, vip_address: ip.address })),
    isAdopted,
  };
  const balancer = await balancers.insert(tx, { ...record, revision: 0, vip, memberSubnets: [] });

  const ids = new Map([...subnetIds, [saved.balancer.id, balancer.id]]);
  for (const { id } of saved.pools) ids.set(id, await records.partId(tx, pools, id));
  const renew = (member: MemberRecord): MemberRecord => ({
    ...member,
    ...newResource(tx, caller.projectId),
    ...whenNew,
    description: member.description,
    tags: member.tags,
  });
  const withNewMembers = saved.pools.map((pool) => ({ ...pool, members: pool.members.map(renew) }));
  for (const pool of await records.insertParts(tx, pools, withNewMembers, ids)) {
    await checkQuota(tx, caller.projectId, { member: pool.members.length });
    await countMembers(tx, pool, pool.members.length);
  }
  const newest = new Map(saved.monitors.map((monitor) => [monitor.poolId, monitor]));
  await records.insertParts(tx, monitors, [...newest.values()], ids);
  await records.insertParts(tx, listeners, saved.listeners, ids);
  return revise(tx, balancer);
};

const makeBalancer = async (
  work: NetworkRestore,
  balancer: BalancerRecord,
  notes: string[],
): Promise<BalancerRecord | undefined> => {
  const { records, restoring } = work;
  // The backup may be another cluster's, while this one still has hosts that know no load balancers.
  work.formats.require('loadBalancers', 'restore a load balancer');
  const savedPort = records.saved(ports, balancer.vip.portId);
  if (!savedPort) return void notes.push('Its port is not in the backup.');
  const isItsOwn = ({ balancerId }: { readonly balancerId: string }): boolean => balancerId === balancer.id;
  const saved = {
    balancer,
    listeners: records.own(listeners).filter(isItsOwn),
    pools: records.own(pools).filter(isItsOwn),
    monitors: records.own(monitors).filter(isItsOwn),
  };
  const subnetIds = await currentSubnets(work, saved);
  for (const { subnetId } of balancer.memberSubnets)
    if (!subnetIds.has(subnetId))
      notes.push(`Subnet ${subnetId} is gone, so the members on it are left out.`);

  const original = await records.current(ports, savedPort.id);
  const port =
    original?.deviceId === ''
      ? original
      : await makePort(work, savedPort, await restoring.idFor(savedPort.id), notes);
  if (!port) return undefined;
  const id = await restoring.idFor(balancer.id);
  await associateAgain(work, savedPort.id, port, notes);
  const open = saved.listeners.map(
    ({ port, allowedCidrs }) => `port ${port} to ${allowedCidrs?.join(' and ') ?? 'any address'}`,
  );
  notes.push(...revivedNotes('it opens', open));
  return records.create(balancers, balancer, id, (tx, record) =>
    insertTree(work, tx, saved, record, port, subnetIds),
  );
};

export const restoreBalancers = (work: NetworkRestore): Promise<void> =>
  work.records.copyAll(balancers, { make: (saved, notes) => makeBalancer(work, saved, notes) });
