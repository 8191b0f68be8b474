/**
 * The devices that this host offers to servers. A claim counts them by name, as it counts memory. Which ones a server
 * holds is stored only in its machine's definition, which cannot change under a process and ends with the machine.
 * Offers and those definitions change under one lock, so no two machines ever name the same device.
 */
import { hasCode, ShoalError } from '../../../proto/error.ts';
import { type CheckResult, hostFinding } from '../../../proto/finding.ts';
import type { HostDevice } from '../../../proto/rest/cluster/host-device.ts';
import { secondMs } from '../../../proto/units.ts';
import { serial } from '../../base/serial.ts';
import {
  addressesOf,
  type DeviceBuses,
  hasFunction,
  whyUnusable,
} from '../../hypervisor/passthrough/device.ts';
import type { Hypervisor, MachineDefinition, MachineSpec, Refusal } from '../../hypervisor/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import type { Claims } from '../capacity/claims.ts';
import { deviceNamesOf, subtractDevices } from '../record/passed-devices.ts';
import type { Server } from '../record/server.ts';
import type { OfferFile } from './offer-file.ts';
import { chooseDevices, holderOf, listStock, offerAt, planOffer, type Stock } from './stock.ts';

/** Placement and health learn of a device that was pulled out within this time. */
const checkPeriodMs = 10 * secondMs;
/** Above the number of servers that can hold a device of one host. */
const waitersMax = 256;

type Define = (devices: Pick<MachineSpec, 'passedDevices'>) => Promise<MachineDefinition>;

export interface OwnDevices {
  list(): Promise<HostDevice[]>;
  /** Idempotent. Resolves with all that is offered with the device. */
  offer(address: string, name: string): Promise<HostDevice[]>;
  /** Throws NOT_FOUND, or CONFLICT while a server needs the device. */
  withdraw(address: string): Promise<void>;
  /** Calls `define` with the devices for the server's flavor. Throws CONFLICT if one is lacking. */
  assign(server: Server, define: Define): Promise<MachineDefinition>;
  /** The names that claims can take, those that are taken included. */
  capacity(): string[];
  findings(servers: readonly Server[]): CheckResult[];
  stop(): Promise<void>;
}

interface DeviceParts {
  readonly runtime: Runtime;
  readonly buses: DeviceBuses;
  readonly offers: OfferFile;
  readonly claims: Pick<Claims, 'total' | 'get'>;
}

/** lspci leaves out the domain. */
const fullAddress = (text: string): string => text.toLowerCase().replace(/^\w\w:\w\w\.\d$/, '0000:$&');

export const openOwnDevices = (
  { runtime, buses, offers, claims }: DeviceParts,
  host: Hypervisor | Refusal,
): OwnDevices => {
  const qemu = 'refusal' in host ? undefined : host.drivers?.get('qemu');
  const lock = serial("the host's devices", waitersMax);
  let last: Stock = { found: [], offers: [], machines: [] };
  let checker: Reconciler | undefined;

  /** A damaged definition holds up the others only if it may name a device. */
  const definitionOf = async (id: string): Promise<MachineDefinition | undefined> =>
    qemu
      ?.definition(id)
      .catch((error: unknown) => (claims.get(id)?.devices ? Promise.reject(error) : undefined));

  /** Under the lock. */
  const takeStock = async (scope: 'all' | 'offered'): Promise<Stock> => {
    const found = await buses.find(scope === 'all' ? undefined : addressesOf(offers.list()));
    const machines = await Promise.all(((await qemu?.list()) ?? []).map(definitionOf));
    last = { found, offers: offers.list(), machines: machines.filter((machine) => machine !== undefined) };
    return last;
  };

  const keepChecking = (): void => {
    const reconcile = (): Promise<Stock> => lock.run(() => takeStock('offered'));
    checker ??= startReconciler({ runtime, reconcile }, { name: 'devices', periodMs: checkPeriodMs });
  };
  if (offers.list().length > 0) keepChecking();

  const capacity = (): string[] =>
    last.offers.flatMap((offer) =>
      holderOf(last, offer) || !whyUnusable(offer, last.found) ? offer.name : [],
    );

  const offer: OwnDevices['offer'] = async (address, name) => {
    if (!qemu) throw new ShoalError('CONFLICT', `Cannot offer ${address}: the host does not run QEMU`);
    const stock = await takeStock('all');
    const planned = planOffer(stock, address, name);
    if (!stock.offers.includes(planned))
      await buses
        .tryReset(stock.found.filter((found) => hasFunction(planned, found)))
        .catch((error: unknown) => {
          if (!hasCode(error, 'CONFLICT', 'TIMEOUT')) throw error;
          throw new ShoalError('CONFLICT', `Cannot offer ${address}: ${(error as Error).message}`);
        });
    await offers.save([...new Set([...stock.offers, planned])]);
    last = { ...stock, offers: offers.list() };
    keepChecking();
    return listStock(last).filter((device) => offerAt(last, device.address) === planned);
  };

  const withdraw: OwnDevices['withdraw'] = async (address) => {
    const stock = await takeStock('offered');
    const known = offerAt(stock, address);
    if (!known) throw new ShoalError('NOT_FOUND', `The host offers no device ${JSON.stringify(address)}`);
    const refusal = (why: string): ShoalError =>
      new ShoalError('CONFLICT', `Cannot withdraw ${address}: ${why}`);
    const holder = holderOf(stock, known);
    // A device that is gone or has another address must be replaceable under its server.
    if (whyUnusable(known, stock.found)) {
      if (holder && (await qemu?.power(holder)) !== 'stopped')
        throw refusal(`server ${holder} holds it. Stop that first`);
    } else if (holder)
      throw refusal(`server ${holder} holds it. Migrate, resize, shelve or delete that first`);
    else if (!subtractDevices(capacity(), claims.total().devices).includes(known.name))
      throw refusal('a server has claimed it, for its next start or to revert a resize');
    for (const found of stock.found) if (hasFunction(known, found)) await buses.giveBack(found);
    await offers.save(stock.offers.filter((other) => other !== known));
    last = { ...stock, offers: offers.list() };
  };

  return {
    list: () => lock.run(async () => listStock(await takeStock('all'))),
    offer: (address, name) => lock.run(() => offer(fullAddress(address), name)),
    withdraw: (address) => lock.run(() => withdraw(fullAddress(address))),
    assign({ id, flavor }, define) {
      const names = deviceNamesOf(flavor);
      if (names.length === 0) return define({});
      return lock.run(async () =>
        define({ passedDevices: chooseDevices(await takeStock('offered'), id, names) }),
      );
    },
    capacity,
    findings(servers) {
      const unusable = last.offers.flatMap((offer) => {
        const why = whyUnusable(offer, last.found);
        return why ? `It cannot use its device ${offer.name}: ${why}` : [];
      });
      const lacking = servers.flatMap(({ id, flavor }) => {
        const [name] = subtractDevices(
          deviceNamesOf(flavor),
          offers.list().map((offer) => offer.name),
        );
        return name ? `Server ${id} needs a device ${name} to start, which the host does not offer` : [];
      });
      const texts = [offers.problem() ?? [], unusable, lacking].flat();
      return texts.length > 0 ? [hostFinding('DEVICE_UNUSABLE', texts.join('. '))] : [];
    },
    stop: async () => checker?.stop(),
  };
};
