/**
 * Reads the attributes of devices. Some reads take the device's lock, which a driver can hold for good, and no signal ends
 * that wait. So processes read them, one for each device. Links and folders take no such lock.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { secondMs } from '../../../proto/units.ts';
import { commandEnv } from '../../base/command.ts';

/** A read takes microseconds. An operator's request can wait this long twice, and still be answered in time. */
export const silenceMs = 3 * secondMs;

/** An absent file reads as empty: a device can go at any moment. */
export interface Attributes {
  readonly values: Readonly<Record<string, string>>;
  /** The file that does not answer. Those after it have no value. */
  readonly hungAt?: string | undefined;
}

/** Each argument has a folder and the names in it, one to a line. Each answer is one write: the argument's index and the text. */
const script = `
at=0
for device; do
  (
    IFS=$'\\n'; set -f; set -- $device
    for name in "\${@:2}"; do
      text=; read -r -d '' -n 2000 text <"$1/$name"
      printf '%s %s\\0' $at "\${text//$'\\n'/$'\\t'}"
    done
  ) &
  at=$((at + 1))
done
wait`;

/** By folder, for as long as a killed reader has not ended. Another would only wait beside it. */
const stuck = new Map<string, Attributes & { readonly reader: ChildProcess }>();

const readInProcesses = (wanted: readonly (readonly [string, readonly string[]])[]): Promise<Attributes[]> =>
  new Promise((resolve, reject) => {
    const texts = wanted.map((): string[] => []);
    const results = (): Attributes[] =>
      wanted.map(([, names], at) => {
        const own = texts[at] ?? [];
        return {
          values: Object.fromEntries(own.map((text, n) => [names[n], text])),
          hungAt: names[own.length],
        };
      });
    const words = wanted.map((device) => device.flat().join('\n'));
    const child = spawn('bash', ['--norc', '-c', script, 'sysfs', ...words], {
      env: commandEnv,
      detached: true,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    let [rest, isOver, chunks] = ['', false, 0];
    const giveUp = (): void => {
      isOver = true;
      const found = results();
      for (const [at, [folder]] of wanted.entries())
        if (found[at]?.hungAt) stuck.set(folder, { ...found[at], reader: child });
      if (child.pid && child.exitCode === null && child.signalCode === null)
        process.kill(-child.pid, 'SIGKILL');
      (child.stdout as typeof child.stdout & { unref(): void }).unref();
      child.unref();
      resolve(found);
    };
    // After a stall of this process, answers may be waiting.
    const timer = setTimeout(() => {
      const before = chunks;
      setImmediate(() => !isOver && chunks === before && giveUp());
    }, silenceMs);
    child.stdout.setEncoding('utf8').on('data', (data: string) => {
      if (isOver) return;
      chunks++;
      timer.refresh();
      const answers = (rest + data).split('\0');
      rest = answers.pop() ?? '';
      for (const answer of answers)
        texts[Number.parseInt(answer, 10)]?.push(answer.slice(answer.indexOf(' ') + 1).trim());
    });
    child.on('error', reject).on('close', (status) => {
      isOver = true;
      clearTimeout(timer);
      for (const [folder, { reader }] of stuck) if (reader === child) stuck.delete(folder);
      if (status === 0) resolve(results());
      else reject(new Error('Cannot read the devices from sysfs: the reader has failed'));
    });
  });

/** By folder. Lines of a value are separated by tabs. Throws if the readers cannot run. */
export const attributesOf = async (
  wanted: ReadonlyMap<string, readonly string[]>,
): Promise<Map<string, Attributes>> => {
  const found = new Map<string, Attributes>([...stuck].filter(([folder]) => wanted.has(folder)));
  const asked = [...wanted].filter(([folder]) => !found.has(folder));
  const answers = asked.length > 0 ? await readInProcesses(asked) : [];
  for (const [at, [folder]] of asked.entries()) found.set(folder, answers[at] ?? { values: {} });
  return found;
};
