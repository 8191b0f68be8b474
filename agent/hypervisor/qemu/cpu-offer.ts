/** Asks QEMU what CPUs it can give guests on this host. The kernel's own flags say little about that. */
import { readFile } from 'node:fs/promises';
import { type CpuOffer, hostModel } from '../cpu.ts';
import { programTimeoutMs } from '../limits.ts';
import type { Refusal } from '../port.ts';
import { runProgram } from '../program.ts';
import type { QemuPrograms } from './probe.ts';

/** The answer to `expansionOf`. Features are the properties that are true or false. */
export interface Expansion {
  readonly model: { readonly props: Readonly<Record<string, boolean | string | number>> };
}

type Answers = [
  Expansion,
  { readonly name: string; readonly 'unavailable-features'?: readonly string[] }[],
  { readonly name: string }[],
];

/** A static expansion has only features that can migrate. Under KVM, `max` is `host`. */
export const expansionOf = (name: string): [string, Record<string, unknown>] => [
  'query-cpu-model-expansion',
  { type: 'static', model: { name: name === hostModel ? 'max' : name } },
];

export const featuresIn = ({ model }: Expansion): string[] =>
  Object.keys(model.props)
    .filter((name) => model.props[name] === true)
    .sort();

const readAddressBits = async (): Promise<number | undefined> =>
  Number(/(\d+) bits physical/.exec(await readFile('/proc/cpuinfo', 'utf8'))?.[1]) || undefined;

/** Asks a QEMU without a machine. `answers` lacks those of commands that failed. */
export const askQemu = async (
  { system, accel }: QemuPrograms,
  questions: readonly (readonly unknown[])[],
): Promise<{ readonly answers: unknown[]; readonly problem: string; readonly hasEnded: boolean }> => {
  const options = ['-machine', 'none', '-accel', accel, '-nodefaults', '-no-user-config', '-display', 'none'];
  const { status, stdout, stderr } = await runProgram(system, [...options, '-qmp', 'stdio'], {
    timeoutMs: programTimeoutMs,
    input: [['qmp_capabilities'], ...questions, ['quit']]
      .map(([execute, values]) => `${JSON.stringify({ execute, arguments: values })}\n`)
      .join(''),
  });
  const lines = stdout.split('\n').slice(0, -1);
  const answers = lines.filter((line) => line.startsWith('{"return"')).map((line) => JSON.parse(line).return);
  return { answers: answers.slice(1), problem: stderr || (lines.at(-1) ?? ''), hasEnded: status === 0 };
};

export const probeCpu = async (programs: QemuPrograms): Promise<CpuOffer | Refusal> => {
  const { system, accel } = programs;
  const questions = [expansionOf(hostModel), ['query-cpu-definitions'], ['query-machines']];
  const { answers, problem } = await askQemu(programs, questions);
  const [expansion, models, machines] = answers as Answers;
  if (![models, machines].every(Array.isArray))
    return { refusal: `${system} does not tell its CPU models: ${problem}`.slice(0, 300) };
  const addressBits = accel === 'kvm' && (await readAddressBits());
  return {
    accel,
    vendor: String(expansion.model.props.vendor),
    features: featuresIn(expansion),
    ...(addressBits && { addressBits }),
    models: models
      .filter((model) => model['unavailable-features']?.length === 0 && !/^(base|max|host)$/.test(model.name))
      .map(({ name }) => name)
      .sort(),
    machineTypes: machines.map(({ name }) => name).sort(),
  };
};
