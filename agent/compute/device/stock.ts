/** Decides what a host can offer, and which of its devices a server gets. Pure. */
import { offeredDevicesMax } from '../../../proto/driver-offer.ts';
import { ShoalError } from '../../../proto/error.ts';
import { deviceNamePattern, type HostDevice } from '../../../proto/rest/cluster/host-device.ts';
import {
  addressesOf,
  busOf,
  type DeviceIdentity,
  type FoundDevice,
  hasFunction,
  obstacleOf,
  type PassedDevice,
  unitOf,
  whyUnusable,
} from '../../hypervisor/passthrough/device.ts';
import type { MachineDefinition } from '../../hypervisor/port.ts';
import { bad } from '../errors.ts';

export interface Stock {
  readonly found: readonly FoundDevice[];
  readonly offers: readonly PassedDevice[];
  readonly machines: readonly Pick<MachineDefinition, 'id' | 'passedDevices'>[];
}

export const holderOf = ({ machines }: Stock, { functions }: PassedDevice): string | undefined =>
  machines.find(({ passedDevices = [] }) =>
    passedDevices.some((held) => functions.some((one) => hasFunction(held, one))),
  )?.id;

export const offerAt = ({ offers }: Stock, address: string | undefined): PassedDevice | undefined =>
  offers.find(({ functions }) => functions.some((one) => one.address === address));

/** Whoever has a USB controller has all that is plugged into it. */
const whyNotOffer = (stock: Stock, device: FoundDevice): string | undefined => {
  const group = unitOf(device, stock.found).map(({ address }) => address);
  const plugged = stock.found.find(
    ({ address, usb }) => group.includes(usb?.controller ?? '') && offerAt(stock, address),
  );
  if (plugged) return `the offered device ${plugged.address} is plugged into it`;
  if (offerAt(stock, device.usb?.controller)) return `its controller ${device.usb?.controller} is offered`;
  return obstacleOf(device, stock.found);
};

export const listStock = (stock: Stock): HostDevice[] => {
  const show = ({ address, id }: DeviceIdentity, found?: FoundDevice): HostDevice => {
    const offer = offerAt(stock, address);
    return {
      address,
      bus: busOf(address),
      id,
      description: found?.description ?? '',
      driver: found?.driver ?? null,
      iommuGroup: found?.iommuGroup ?? null,
      offeredAs: offer?.name ?? null,
      serverId: (offer && holderOf(stock, offer)) ?? null,
      obstacle: (offer ? whyUnusable(offer, stock.found) : found && whyNotOffer(stock, found)) ?? null,
    };
  };
  const gone = stock.offers
    .flatMap(({ functions }) => functions)
    .filter(({ address }) => !stock.found.some((found) => found.address === address));
  return [...stock.found.map((found) => show(found, found)), ...gone.map((identity) => show(identity))];
};

/** Gives the existing offer if it is the same. Throws BAD_REQUEST, NOT_FOUND or CONFLICT. */
export const planOffer = (stock: Stock, address: string, name: string): PassedDevice => {
  if (!new RegExp(`^${deviceNamePattern}$`).test(name))
    throw bad(
      `Cannot name a device ${JSON.stringify(name)}: expected up to 64 letters, digits, dots, hyphens and underscores, with a letter or digit first`,
    );
  const device = stock.found.find((found) => found.address === address);
  if (!device)
    throw new ShoalError(
      'NOT_FOUND',
      `The host has no device ${JSON.stringify(address)}. See "shoal host device list"`,
    );
  const refusal = (why: string): ShoalError => new ShoalError('CONFLICT', `Cannot offer ${address}: ${why}`);
  const same = offerAt(stock, address);
  if (same?.name === name && !whyUnusable(same, stock.found)) return same;
  const why = whyNotOffer(stock, device);
  if (why) throw refusal(why);
  const group = unitOf(device, stock.found);
  const [known] = group.flatMap((member) => offerAt(stock, member.address) ?? []);
  if (known) throw refusal(`${addressesOf([known])[0]} is offered as ${known.name}. Withdraw that first`);
  if (stock.offers.length >= offeredDevicesMax)
    throw refusal(`a host offers at most ${offeredDevicesMax} devices`);
  return {
    name,
    functions: group.map(({ address, id, serial }) => ({ address, id, ...(serial && { serial }) })),
  };
};

/** A server keeps the devices that it has, even one that is missing now: it may have data on it. Throws CONFLICT. */
export const chooseDevices = (stock: Stock, serverId: string, names: readonly string[]): PassedDevice[] => {
  const others = { ...stock, machines: stock.machines.filter(({ id }) => id !== serverId) };
  const open = stock.offers.filter((offer) => !holderOf(others, offer));
  const candidates = new Set([
    ...open.filter((offer) => holderOf(stock, offer)),
    ...open.filter((offer) => !whyUnusable(offer, stock.found)),
  ]);
  return names.map((name) => {
    const chosen = candidates.values().find((offer) => offer.name === name);
    if (!chosen)
      throw new ShoalError('CONFLICT', `The host of server ${serverId} has no free device ${name}`);
    candidates.delete(chosen);
    return chosen;
  });
};
