/** Set-up for tests that run QEMU. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { DriverParts, Hypervisor } from '../../agent/hypervisor/port.ts';
import { openQemu } from '../../agent/hypervisor/qemu/driver.ts';
import { run } from '../../cli/guest/run.ts';
import { fakeRuntime } from '../fake/http.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';

export const withQemu = skipIf(test.serial, lacking('qemu-system-x86'));

const opened: Hypervisor[] = [];

export const openDriver = async (directory: string, fabric?: DriverParts['fabric']) => {
  const driver = await openQemu({ runtime: fakeRuntime(), fabric }, { directory });
  if ('refusal' in driver) throw new Error(driver.refusal);
  opened.push(driver);
  return driver;
};

/** Under a parent of mode 0700, and with a path too long for a Unix socket. Its machines end with the test. */
export const machinesDirectory = (t: ExecutionContext) => {
  const root = mkdtempSync(join(tmpdir(), 'shoal-qemu-'));
  const directory = join(root, `data, $(odd) ${'long'.repeat(25)}`, 'machines');
  mkdirSync(directory, { recursive: true });
  t.teardown(async () => {
    for (const driver of opened.splice(0)) await driver.close();
    const last = await openDriver(directory);
    for (const id of await last.list()) await last.destroy(id);
    await last.close();
    rmSync(root, { recursive: true, force: true });
  });
  return directory;
};

export const runOverSsh = async (keyFile: string, destination: string, command: string) => {
  const options = [
    'BatchMode=yes',
    'StrictHostKeyChecking=no',
    'UserKnownHostsFile=/dev/null',
    'IdentitiesOnly=yes',
  ];
  const args = [
    '-nF',
    '/dev/null',
    '-i',
    keyFile,
    ...options.map((option) => `-o${option}`),
    destination,
    command,
  ];
  return (await run('ssh', args)).trim();
};

/** Runs a command in the test guest's root shell on the serial console. */
export const runInGuest = async (driver: Hypervisor, id: string, command: string) => {
  await until('the prompt', async () => Buffer.from(await driver.readConsole(id, 1_000)).includes(' # '));
  const serial = await driver.openConsole(id, 'serial');
  serial.write(`echo BE''GIN; ${command}; echo E''ND\n`);
  let text = '';
  for await (const bytes of serial) {
    text += bytes;
    // The guest's start-up goes on in the background, and reports to the same console.
    const output = /BEGIN(.*)END/s.exec(text.replace(/shoal-guest: [^\n]*\n/g, ''))?.[1];
    if (output !== undefined) return output.replaceAll('\r', '').trim();
  }
  throw new Error(`The console closed after: ${text}`);
};
