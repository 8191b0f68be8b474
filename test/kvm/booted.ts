import { join } from 'node:path';
import type { Hypervisor } from '../../agent/hypervisor/port.ts';
import { run } from '../../cli/guest/run.ts';
import { consoleOf } from '../conform/hypervisor.ts';
import { until } from '../until.ts';

/** Waits until the test guest has printed `text`. If it does not, prints the state of the nested machine and fails. */
export const untilBooted = async (driver: Hypervisor, id: string, text = 'guest: ready'): Promise<void> => {
  try {
    await until('the guest has booted', async () => (await consoleOf(driver, id)).includes(text), 60_000);
  } catch (error) {
    console.error(await run('bash', [join(import.meta.dirname, 'diagnose.sh')]));
    throw error;
  }
};
