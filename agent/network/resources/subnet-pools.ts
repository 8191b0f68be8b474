import type { CreateBody, UpdateBody } from '../../../proto/rest/network/bodies.ts';
import {
  addressBits,
  contains,
  type IpVersion,
  overlaps,
  type Prefix,
  parseCidr,
  prefixSize,
} from '../address/ip.ts';
import { findFreePrefix, mergePrefixes } from '../address/prefixes.ts';
import { badRequest, conflict, invalidInput } from '../errors.ts';
import { differs, requireAdminFor } from '../model/access.ts';
import { withChanges } from '../model/collection.ts';
import { subnetPools, subnets } from '../model/collections.ts';
import { admitResource } from '../model/new-resource.ts';
import type { Caller } from '../port.ts';
import type { SubnetPoolRecord, SubnetRecord } from '../records.ts';
import type { Reader, Transaction } from '../store/port.ts';
import { reservedPrefixes } from './subnet-settings.ts';

const defaultMinLength = { 4: 8, 6: 64 };
/** A pool's quota counts prefixes of this length. */
const quotaUnitLength = { 4: 32, 6: 64 };

export const defaultSubnetPool = async (
  reader: Reader,
  version: IpVersion,
): Promise<SubnetPoolRecord | undefined> =>
  (await subnetPools.find(reader, 'flag', 'default')).find(({ ipVersion }) => ipVersion === version);

const growPrefixes = (pool: SubnetPoolRecord, texts: readonly string[]): string[] => {
  const given = texts.map(parseCidr);
  if (given.some(({ version }) => version !== pool.ipVersion))
    throw badRequest('PrefixVersionMismatch', 'A subnet pool cannot mix IPv4 and IPv6 prefixes.');
  const merged = mergePrefixes(given);
  const lost = pool.prefixes.find((old) => !merged.some((prefix) => contains(prefix, parseCidr(old))));
  if (lost) throw badRequest('IllegalSubnetPoolPrefixUpdate', `The new prefixes must still cover ${lost}.`);
  return merged.map(({ text }) => text);
};

const applyBody = async (
  reader: Reader,
  caller: Caller,
  current: SubnetPoolRecord,
  body: UpdateBody<'subnetpool'>,
): Promise<SubnetPoolRecord> => {
  requireAdminFor(caller, { is_default: differs(body.is_default, current.isDefault) });
  const pool = withChanges(current, {
    name: body.name,
    description: body.description,
    prefixes: body.prefixes && growPrefixes(current, body.prefixes),
    minPrefixLength: body.min_prefixlen,
    defaultPrefixLength: body.default_prefixlen,
    maxPrefixLength: body.max_prefixlen,
    defaultQuota: body.default_quota,
    isDefault: body.is_default,
  });
  const { minPrefixLength: min, defaultPrefixLength: usual, maxPrefixLength: max, ipVersion } = pool;
  if (min > usual || usual > max || max > addressBits[ipVersion])
    throw badRequest(
      'IllegalSubnetPoolPrefixBounds',
      `Expected min_prefixlen <= default_prefixlen <= max_prefixlen <= ${addressBits[ipVersion]}, got ${min}, ${usual} and ${max}.`,
    );
  if (pool.isDefault && !current.isDefault && (await defaultSubnetPool(reader, ipVersion)))
    throw invalidInput(`there is already a default subnet pool for IPv${ipVersion}`);
  return pool;
};

export const createSubnetPool = async (
  tx: Transaction,
  caller: Caller,
  body: CreateBody<'subnetpool'>,
): Promise<SubnetPoolRecord> => {
  requireAdminFor(caller, { shared: body.shared });
  const [first] = body.prefixes ?? [];
  if (first === undefined) throw badRequest('EmptySubnetPoolPrefixList', 'A subnet pool needs a prefix.');
  const { version } = parseCidr(first);
  const defaults: SubnetPoolRecord = {
    ...(await admitResource(tx, caller, 'subnetpool', body)),
    name: '',
    ipVersion: version,
    prefixes: [],
    minPrefixLength: defaultMinLength[version],
    defaultPrefixLength: body.min_prefixlen ?? defaultMinLength[version],
    maxPrefixLength: addressBits[version],
    defaultQuota: null,
    isShared: body.shared ?? false,
    isDefault: false,
  };
  return subnetPools.insert(tx, await applyBody(tx, caller, defaults, body));
};

export const updateSubnetPool = async (
  tx: Transaction,
  caller: Caller,
  pool: SubnetPoolRecord,
  body: UpdateBody<'subnetpool'>,
): Promise<SubnetPoolRecord> => subnetPools.update(tx, pool, await applyBody(tx, caller, pool, body));

export const deleteSubnetPool = async (tx: Transaction, pool: SubnetPoolRecord): Promise<void> => {
  if ((await subnets.find(tx, 'pool', pool.id)).length > 0)
    throw badRequest('SubnetPoolDeleteError', `Cannot delete subnet pool ${pool.id}: it still has subnets.`);
  await subnetPools.delete(tx, pool);
};

const checkAllowance = (pool: SubnetPoolRecord, held: readonly SubnetRecord[], length: number): void => {
  const { id, ipVersion, minPrefixLength: min, maxPrefixLength: max, defaultQuota } = pool;
  if (length < min || length > max)
    throw badRequest(
      `${length < min ? 'Min' : 'Max'}PrefixSubnetAllocationError`,
      `Subnet pool ${id} allows prefix lengths from ${min} to ${max}, got ${length}.`,
    );
  const lengths = [length, ...held.map(({ cidr }) => parseCidr(cidr).length)];
  const total = lengths.reduce((sum, each) => sum + prefixSize(ipVersion, each), 0n);
  if (defaultQuota && total > BigInt(defaultQuota) * prefixSize(ipVersion, quotaUnitLength[ipVersion]))
    throw conflict(
      'SubnetPoolQuotaExceeded',
      `A /${length} exceeds the project's quota of ${defaultQuota} in subnet pool ${id}.`,
    );
};

/** A free prefix of the pool for a new subnet. `wanted` is a particular prefix, or a length. */
export const choosePrefix = async (
  reader: Reader,
  pool: SubnetPoolRecord,
  projectId: string,
  wanted: Prefix | number = pool.defaultPrefixLength,
): Promise<Prefix> => {
  const allocated = await subnets.find(reader, 'pool', pool.id);
  const held = allocated.filter((subnet) => subnet.projectId === projectId);
  checkAllowance(pool, held, typeof wanted === 'number' ? wanted : wanted.length);
  const areas = pool.prefixes.map(parseCidr);
  const taken = [...allocated.map(({ cidr }) => parseCidr(cidr)), ...reservedPrefixes];
  if (typeof wanted === 'number') {
    const free = findFreePrefix(areas, taken, wanted);
    if (free) return free;
    throw conflict('SubnetAllocationError', `Subnet pool ${pool.id} has no free /${wanted}.`);
  }
  if (areas.some((area) => contains(area, wanted)) && !taken.some((prefix) => overlaps(prefix, wanted)))
    return wanted;
  throw conflict('SubnetAllocationError', `${wanted.text} is not a free part of subnet pool ${pool.id}.`);
};
