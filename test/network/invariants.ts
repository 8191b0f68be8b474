/** What must hold for the Network records whenever no transaction is running. */
import { isDeepStrictEqual } from 'node:util';
import { boundPortsOf } from '../../agent/network/model/bound-ports.ts';
import { networks, ports, subnets } from '../../agent/network/model/collections.ts';
import { limitsOf } from '../../agent/network/model/quotas.ts';
import type { Reader, TableName } from '../../agent/network/store/port.ts';
import { shards } from '../../agent/table/transaction/keys.ts';
import { usageOf } from '../../agent/table/transaction/usage.ts';

const countBits = (hex: string) => BigInt(`0x${hex}`).toString(2).replaceAll('0', '').length;

export const brokenInvariants = async (reader: Reader): Promise<string[]> => {
  const faults: string[] = [];
  const expect = (what: string, found: unknown, wanted: unknown) => {
    if (!isDeepStrictEqual(found, wanted)) faults.push(`wrong ${what}`);
  };
  const expectUnique = (what: string, values: string[]) => {
    if (new Set(values).size < values.length) faults.push(`duplicate ${what}`);
  };
  const countRows = async (table: TableName) =>
    (await Promise.all(shards.map((shard) => reader.list(table, shard)))).flat().length;

  const [allNetworks, allSubnets, allPorts] = await Promise.all([
    networks.all(reader),
    subnets.all(reader),
    ports.all(reader),
  ]);
  const addresses = allPorts.flatMap((port) => port.fixedIps);
  expectUnique(
    'IP',
    addresses.map((ip) => `${ip.subnetId} ${ip.address}`),
  );
  expectUnique(
    'MAC',
    allPorts.map((port) => port.macAddress),
  );
  expectUnique(
    'VNI',
    allNetworks.map(({ segment }) => JSON.stringify(segment)),
  );
  expect('number of claimed MACs', await countRows('mac'), allPorts.length);
  expect('number of claimed VNIs', await countRows('segment'), allNetworks.length);
  for (const { id, networkId } of [...allPorts, ...allSubnets])
    if (!allNetworks.some((network) => network.id === networkId)) faults.push(`${id} outlived its network`);
  for (const { id } of allNetworks)
    expect(
      `port index of ${id}`,
      await ports.find(reader, 'network', id),
      allPorts.filter((port) => port.networkId === id),
    );
  for (const { id } of allNetworks)
    expect(
      `bound ports of ${id}`,
      await boundPortsOf(reader, id),
      allPorts.filter((port) => port.networkId === id && port.hostId),
    );
  for (const { id } of allSubnets) {
    const claimed = (await reader.list<{ used: string }>('address-block', id)).reduce(
      (sum, { used }) => sum + countBits(used),
      0,
    );
    expect(
      `number of claimed addresses in ${id}`,
      claimed,
      addresses.filter((ip) => ip.subnetId === id).length,
    );
  }
  for (const projectId of new Set([...allNetworks, ...allPorts].flatMap((each) => each.projectId || []))) {
    const count = allPorts.filter((port) => port.projectId === projectId).length;
    expect(`port usage of ${projectId}`, await usageOf(reader, projectId, 'port'), count);
    if (count > (await limitsOf(reader, projectId)).port) faults.push(`${projectId} is over its port quota`);
  }
  return faults;
};
