/** Ports come back with their MAC and IP addresses where those are free, and get new ones where not. */
import { isDeepStrictEqual } from 'node:util';
import { accessNote, revivedNote, revivedNotes } from '../../../proto/copy-result.ts';
import { ShoalError } from '../../../proto/error.ts';
import type { FixedIpBody } from '../../../proto/rest/network/bodies.ts';
import { claimAddress, releaseAddress } from '../address/allocator.ts';
import { usesSlaac } from '../address/fixed-ips.ts';
import { isHostOf } from '../address/ip.ts';
import { reservedOn } from '../address/reserved.ts';
import { floatingIps, networks, ports, securityGroups, subnetsOf } from '../model/collections.ts';
import { forwardingsOf } from '../model/forwardings.ts';
import { isServerPort } from '../model/port-kinds.ts';
import type { NetworkRecord, PortRecord } from '../records.ts';
import { updateFloatingIp } from '../resources/floating-ips.ts';
import { draftPort, insertPort } from '../resources/port-records.ts';
import type { Transaction } from '../store/port.ts';
import { forwardAgain } from './restore-forwardings.ts';
import { isUsableAs, usableIds } from './restore-networks.ts';
import { type NetworkRestore, refusal } from './saved-network.ts';

/** Of a server that was deleted during the backup, little more than the network and the groups is known. */
export type SavedPort = Pick<PortRecord, 'networkId' | 'securityGroupIds'> & Partial<PortRecord>;

/** In the order of the guest's NICs. */
export const savedPortsOf = (
  work: NetworkRestore,
  { id, bootPortIds = [] }: { readonly id: string; readonly bootPortIds?: readonly string[] },
  nics: readonly SavedPort[],
): readonly SavedPort[] => {
  const found = work.records.own(ports).filter((port) => isServerPort(port) && port.deviceId === id);
  const rank = (port: PortRecord): number =>
    bootPortIds.includes(port.id) ? bootPortIds.indexOf(port.id) : bootPortIds.length;
  return found.length > 0 ? found.sort((a, b) => rank(a) - rank(b)) : nics;
};

/** A request for each saved address that the network has a subnet for. SLAAC addresses follow by themselves. */
export const requestsFor = async (
  tx: Transaction,
  network: NetworkRecord,
  addresses: readonly string[],
  mayBeGateway = false,
): Promise<FixedIpBody[]> => {
  const requests: FixedIpBody[] = [];
  const around = await subnetsOf(tx, network);
  const reserved = (await reservedOn(tx, network.id)).map(({ ip }) => ip.text);
  for (const address of addresses) {
    const subnet = around.find(
      ({ cidr }) => cidr.includes(':') === address.includes(':') && isHostOf(cidr, address),
    );
    if (!subnet || usesSlaac(subnet)) continue;
    const ip = { subnetId: subnet.id, address };
    const isFree =
      (mayBeGateway || address !== subnet.gatewayIp) &&
      !reserved.includes(address) &&
      !((await claimAddress(tx, ip).catch(refusal)) instanceof ShoalError);
    if (isFree) await releaseAddress(tx, ip);
    requests.push({ subnet_id: subnet.id, ...(isFree && { ip_address: address }) });
  }
  return requests;
};

export const addressesOf = ({ fixedIps = [] }: Partial<PortRecord>): string[] =>
  fixedIps.map(({ address }) => address);

export const addressNotes = (before: Partial<PortRecord>, after: PortRecord): string[] =>
  addressesOf(before)
    .filter((address) => !addressesOf(after).includes(address))
    .map(
      (address) =>
        `The address ${address} is not free. It has ${addressesOf(after).join(', ') || 'none'} now.`,
    );

/** Empty if the original port still lets the same through. */
const filterNotes = async (work: NetworkRestore, saved: SavedPort, port: PortRecord): Promise<string[]> => {
  const reader = work.store.reader();
  const original = saved.id === undefined ? undefined : await ports.get(reader, saved.id);
  const filterOf = (each: PortRecord): unknown[] => [
    each.adminStateUp,
    each.portSecurity,
    each.securityGroupIds,
    each.addressPairs.map(({ address }) => address),
  ];
  if (!port.adminStateUp || (original && isDeepStrictEqual(filterOf(original), filterOf(port)))) return [];
  if (!port.portSecurity) return [revivedNote('its port has no port security')];
  const groups = await securityGroups.getMany(reader, port.securityGroupIds);
  return revivedNotes('its port has', [
    ...groups.map(({ id, name }) => `the security group ${name || id}`),
    ...port.addressPairs.map(({ address }) => `the allowed address ${address}`),
  ]);
};

/** Undefined, with a note, if the project has no network for it. */
export const makePort = async (
  work: NetworkRestore,
  saved: SavedPort,
  id: string,
  notes: string[],
): Promise<PortRecord | undefined> => {
  const { projectId } = work.caller;
  const free = { description: '', tags: [], ...saved, fixedIps: [], deviceId: '', balancerId: null };
  const resolved = await work.records.resolve(ports, free, notes, usableIds(work, 'access_as_shared'));
  if (!resolved) return undefined;
  const chosen = await networks.require(work.store.reader(), resolved.networkId);
  const groupIds = new Set(resolved.securityGroupIds);
  // On a shared network, these would let one project pose as another.
  const mayPose = chosen.projectId === projectId || work.isPrivileged;
  const { addressPairs = [], portSecurity: wasSecure = chosen.portSecurity } = saved;
  const wasLeftToLan = !wasSecure && saved.fixedIps?.length === 0;
  const portSecurity =
    wasSecure || (!mayPose && chosen.portSecurity && !(wasLeftToLan && chosen.isUnmanaged));
  if (portSecurity !== wasSecure || (!mayPose && addressPairs.length > 0))
    notes.push(
      accessNote("Its port on another project's network has port security, and no allowed address pairs."),
    );

  const port = await work.records.create(ports, resolved as PortRecord, id, async (tx, resource) => {
    const network = await networks.require(tx, chosen.id);
    if (!(await isUsableAs(work, tx, network, 'access_as_shared'))) throw networks.missing(network.id);
    for (const groupId of groupIds) await securityGroups.require(tx, groupId);
    const first = await draftPort(tx, resource, network.id, saved.macAddress).catch(refusal);
    const draft = first instanceof ShoalError ? await draftPort(tx, resource, network.id) : first;
    const { name = '', adminStateUp = true, dhcpOptions = [], deleteOnRelease = true } = saved;
    const pairs = addressPairs.map((pair) =>
      pair.macAddress === saved.macAddress ? { ...pair, macAddress: draft.macAddress } : pair,
    );
    const requests = await requestsFor(tx, network, addressesOf(saved), work.restoring.isSealed);
    const { profile: _profile, isOutside: _isOutside, balancerId: _balancerId, ...bare } = draft;
    return insertPort(
      tx,
      {
        ...bare,
        name,
        adminStateUp,
        dhcpOptions,
        deleteOnRelease,
        portSecurity,
        securityGroupIds: [...groupIds],
        addressPairs: mayPose ? pairs : [],
      },
      requests.length > 0 || (saved.fixedIps?.length === 0 && portSecurity === wasSecure)
        ? requests
        : undefined,
    );
  });
  if (saved.macAddress && port.macAddress !== saved.macAddress)
    notes.push(`The MAC address ${saved.macAddress} is not free. It has ${port.macAddress} now.`);
  notes.push(...addressNotes(saved, port), ...(await filterNotes(work, saved, port)));
  return port;
};

/** Points the floating IPs and port forwardings that a saved port had at its successor, if the project has them and they are unused. */
export const associateAgain = async (
  work: NetworkRestore,
  savedId: string | undefined,
  port: PortRecord,
  notes: string[],
): Promise<void> => {
  for (const saved of work.records.own(floatingIps)) {
    for (const rule of forwardingsOf(saved))
      if (rule.portId === savedId) await forwardAgain(work, saved, rule, port, notes);
    if (!saved.association || saved.association.portId !== savedId) continue;
    const { fixedAddress } = saved.association;
    const body = {
      port_id: port.id,
      ...(addressesOf(port).includes(fixedAddress) && { fixed_ip_address: fixedAddress }),
    };
    const id = (await work.records.current(floatingIps, saved.id))?.id;
    const lost = (why: string): string =>
      accessNote(`The floating IP ${saved.address} does not point to it. ${why}`);
    const note = await work
      .change(async (tx) => {
        const now = id === undefined ? undefined : await floatingIps.get(tx, id);
        if (!now) return lost('The project no longer has it.');
        if (now.association) return now.association.portId === port.id ? undefined : lost('It is in use.');
        await updateFloatingIp(tx, work.caller, now, body);
        return revivedNote(`the floating IP ${now.address} points to it`);
      })
      .catch((error: unknown) => lost(refusal(error).message));
    if (note) notes.push(note);
  }
};

/** The port for a server's NIC: the original if that is still there and free, or else a new one with this id. */
export const restoreNic = async (
  work: NetworkRestore,
  saved: SavedPort,
  id: string,
  notes: string[],
): Promise<
  | (Pick<PortRecord, 'networkId' | 'securityGroupIds' | 'macAddress'> & { readonly portId: string })
  | undefined
> => {
  const original = saved.id === undefined ? undefined : await ports.get(work.store.reader(), saved.id);
  const isFree = original?.projectId === work.caller.projectId && original.deviceId === '';
  const port = isFree ? original : await makePort(work, saved, id, notes);
  if (!port) return undefined;
  await associateAgain(work, saved.id, port, notes);
  return { portId: port.id, networkId: port.networkId, macAddress: port.macAddress, securityGroupIds: [] };
};
