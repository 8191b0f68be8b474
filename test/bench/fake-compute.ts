/**
 * Loaded into real agents with `node --import`, it gives them the tests' fake hypervisor and room for any number of
 * servers. Everything else is real, including the replicated disks and their NBD exports.
 */
import { mkdir } from 'node:fs/promises';
import { registerHooks } from 'node:module';
import { join } from 'node:path';

registerHooks({
  resolve(specifier, context, next) {
    const isReplaced =
      specifier.endsWith('/compute/open-compute.ts') && context.parentURL !== import.meta.url;
    return next(isReplaced ? import.meta.url : specifier, context);
  },
});

export const openCompute = async (parts, settings) => {
  const real = await import('../../agent/compute/open-compute.ts');
  const { fakeHypervisor } = await import('../fake/hypervisor.ts');
  const hypervisor = fakeHypervisor(new Map(), parts.fabric);
  hypervisor.diskSocket = async (id, diskId) => {
    const folder = join(settings.directory, 'fake', id);
    await mkdir(folder, { recursive: true });
    return { socketPath: join(folder, `${diskId}.sock`) };
  };
  const capacity = { vcpus: 10_000, memoryMiB: 1_000_000, diskGiB: 10_000 };
  const compute = await real.openCompute(parts, { ...settings, drivers: { qemu: hypervisor }, capacity });
  // Fake machines write nothing to their local disks.
  return Object.assign(compute, { promisedBytes: () => 0 });
};
