/** Port forwardings come back when their floating IP or their port does, if the project has the other too. */

import { isDeepStrictEqual } from 'node:util';
import { accessNote, revivedNote } from '../../../proto/copy-result.ts';
import { floatingIps } from '../model/collections.ts';
import { forwardingsOf } from '../model/forwardings.ts';
import type { FloatingIpRecord, ForwardingRecord, PortRecord } from '../records.ts';
import { formatRange, saveForwarding } from '../resources/port-forwardings.ts';
import { type NetworkRestore, refusal } from './saved-network.ts';

/** `port` stands for the saved rule's port. */
export const forwardAgain = async (
  work: NetworkRestore,
  saved: FloatingIpRecord,
  { description, protocol, external, internal, fixedAddress }: ForwardingRecord,
  port: PortRecord,
  notes: string[],
): Promise<void> => {
  const body = {
    ...{ description, protocol, internal_port_id: port.id },
    ...{ external_port_range: formatRange(external), internal_port_range: formatRange(internal) },
    ...(port.fixedIps.some(({ address }) => address === fixedAddress) && {
      internal_ip_address: fixedAddress,
    }),
  };
  const isBack = (rule: ForwardingRecord): boolean =>
    rule.portId === port.id && rule.protocol === protocol && isDeepStrictEqual(rule.external, external);
  const id = (await work.records.current(floatingIps, saved.id))?.id;
  const range = `${protocol} ports ${formatRange(external)}`;
  const lost = (why: string): string =>
    accessNote(`The ${range} of ${saved.address} are not forwarded. ${why}`);
  const note = await work
    .change(async (tx) => {
      const now = id === undefined ? undefined : await floatingIps.get(tx, id);
      if (!now) return lost('The project no longer has that floating IP.');
      if (forwardingsOf(now).some(isBack)) return undefined;
      await saveForwarding(tx, work, now, body);
      return revivedNote(`the ${range} of ${now.address} are forwarded`);
    })
    .catch((error: unknown) => lost(refusal(error).message));
  if (note) notes.push(note);
};
