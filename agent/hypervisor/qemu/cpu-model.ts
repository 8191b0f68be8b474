/** A machine's CPU on QEMU's command line, and as its running process has it. */
import { type CpuInUse, type CpuOffer, type GuestCpu, hostModel } from '../cpu.ts';
import { type Expansion, expansionOf, featuresIn } from './cpu-offer.ts';
import type { Qmp } from './qmp.ts';

/** With the features, these make up what CPUID tells a guest. */
const identityProperties = ['family', 'model', 'stepping', 'model-id', 'min-level', 'min-xlevel'];

/**
 * The value of `-cpu`. A definition without a CPU gets all that the host has. Features that the host does not offer
 * are not named, because its QEMU may not know them.
 */
export const cpuOption = (accel: CpuOffer['accel'], offer: CpuOffer, cpu: GuestCpu | undefined): string => {
  const everything = accel === 'kvm' ? 'host' : 'max';
  if (!cpu) return everything;
  const isHost = cpu.model === hostModel;
  const switches = offer.features.flatMap((name) => {
    if (cpu.features.includes(name)) return isHost ? [] : `${name}=on`;
    return isHost || cpu.without?.includes(name) ? `${name}=off` : [];
  });
  // QEMU has no way to escape a comma in this option.
  const identity = identityProperties.flatMap((name) =>
    cpu.identity?.[name] === undefined ? [] : `${name}=${String(cpu.identity[name]).replaceAll(',', ' ')}`,
  );
  const width =
    accel === 'kvm' && cpu.addressBits ? ['host-phys-bits=off', `phys-bits=${cpu.addressBits}`] : [];
  return [isHost ? everything : cpu.model, ...switches, ...identity, ...width].join(',');
};

/** Asks the process and not the host, whose QEMU may have been upgraded since the machine started. */
export const cpuInUse = async (
  qemu: Pick<Qmp, 'execute'>,
  offer: CpuOffer,
  defined: GuestCpu | undefined,
): Promise<CpuInUse> => {
  const expand = async (model: string): Promise<Expansion> =>
    (await qemu.execute(...expansionOf(model))) as Expansion;
  const type = await qemu.execute('qom-get', { path: '/machine', property: 'type' });
  const { enabled: isKvm } = (await qemu.execute('query-kvm')) as { readonly enabled: boolean };
  const host = await expand(hostModel);
  const { props } = host.model;
  const { addressBits } = offer;
  const cpu = defined ?? {
    model: hostModel,
    features: featuresIn(host),
    ...(addressBits && { addressBits }),
  };
  const isHost = cpu.model === hostModel;
  const wanted = new Set([...cpu.features, ...(isHost ? [] : featuresIn(await expand(cpu.model)))]);
  const identity = Object.fromEntries(
    identityProperties.map((name) => [name, props[name] as string | number]),
  );
  return {
    ...(isHost && { identity }),
    ...cpu,
    accel: isKvm ? 'kvm' : 'tcg',
    vendor: String(props.vendor),
    features: featuresIn(host).filter((name) => wanted.has(name) && !defined?.without?.includes(name)),
    machineType: /^([\w.-]+)-machine$/.exec(String(type))?.[1],
  };
};
