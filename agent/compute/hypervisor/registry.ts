/** The hypervisor drivers, in order of preference. A driver's code is loaded only when it is probed. */
import type { Driver } from './port.ts';

const drivers: Readonly<Record<string, () => Promise<Driver>>> = {
  qemu: async () => (await import('./qemu/driver.ts')).openQemu,
};

/** Opens the first driver that can run on this host, or gives every driver's reason why it cannot. */
export const openHypervisor: Driver = async (parts, settings) => {
  const reasons: string[] = [];
  for (const [name, load] of Object.entries(drivers)) {
    const open = await load();
    const result = await open(parts, settings);
    if (!('refusal' in result)) return result;
    reasons.push(`${name}: ${result.refusal}`);
  }
  return { refusal: reasons.join('; ') };
};
