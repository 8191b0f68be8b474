/** Hyper-V enlightenments: interfaces of KVM with which Windows avoids slow emulated timers and interrupts. */
import { ShoalError } from '../../../proto/error.ts';
import type { MachineDefinition } from '../port.ts';
import { askQemu, type Expansion } from './cpu-offer.ts';
import type { QemuPrograms } from './probe.ts';

/**
 * Each with those that it needs. All of them allow a live migration, which `hv-passthrough` and `hv-reenlightenment`
 * do not, and none depends on the CPU's vendor, as `hv-evmcs` does.
 */
const wanted: Readonly<Record<string, readonly string[]>> = {
  'hv-relaxed': [],
  'hv-vapic': [],
  'hv-time': [],
  'hv-runtime': [],
  'hv-reset': [],
  'hv-frequencies': [],
  'hv-vpindex': [],
  'hv-tlbflush': ['hv-vpindex'],
  'hv-ipi': ['hv-vpindex'],
  'hv-synic': ['hv-vpindex'],
  'hv-stimer': ['hv-vpindex', 'hv-synic', 'hv-time'],
};

/** `offered` has the properties of the host's CPU model. */
export const chooseEnlightenments = (offered: Readonly<Record<string, unknown>>): string[] =>
  Object.entries(wanted).flatMap(([name, needs]) =>
    [name, ...needs].every((each) => offered[each] === true) ? name : [],
  );

/** A kernel that is too old to tell makes the question fail, and offers none. */
const probe = async (programs: QemuPrograms): Promise<string[]> => {
  const model = { name: 'host', props: { 'hv-passthrough': true } };
  const { answers, problem, hasEnded } = await askQemu(programs, [
    ['query-cpu-model-expansion', { type: 'full', model }],
  ]);
  if (!hasEnded)
    throw new ShoalError('BUSY', `Cannot ask QEMU for this host's Hyper-V enlightenments: ${problem}`);
  return chooseEnlightenments((answers[0] as Partial<Expansion> | undefined)?.model?.props ?? {});
};

const probed = new WeakMap<QemuPrograms, readonly string[]>();

/** Those that this host's KVM offers. Emulation has none. */
const offeredBy = async (programs: QemuPrograms): Promise<readonly string[]> => {
  if (programs.accel === 'kvm' && !probed.has(programs)) probed.set(programs, await probe(programs));
  return probed.get(programs) ?? [];
};

/** For a machine that is about to boot on this host. */
export const enlightenmentsFor = async (
  programs: QemuPrograms,
  { hardware }: Pick<MachineDefinition, 'hardware'>,
): Promise<readonly string[] | undefined> =>
  hardware?.osType === 'windows' ? offeredBy(programs) : undefined;

/** Throws CONFLICT unless this host offers all that a running machine has. */
export const requireEnlightenments = async (
  programs: QemuPrograms,
  { id, enlightenments = [] }: Pick<MachineDefinition, 'id' | 'enlightenments'>,
): Promise<void> => {
  const offered = enlightenments.length > 0 ? await offeredBy(programs) : [];
  const missing = enlightenments.filter((name) => !offered.includes(name));
  if (missing.length > 0)
    throw new ShoalError(
      'CONFLICT',
      `Cannot take machine ${id}: this host's KVM lacks ${missing.join(', ')}`,
    );
};

/** For `-cpu`. The guest reports a spinlock after 8,191 tries, which every KVM accepts. */
export const enlightenmentFlags = ({ enlightenments = [] }: MachineDefinition): string[] =>
  enlightenments.length > 0 ? [...enlightenments.map((name) => `${name}=on`), 'hv-spinlocks=0x1fff'] : [];
