/** When a host stops asking a guest to release a disk or NIC. */
import { asShoalError } from '../../../proto/error.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Hypervisor } from '../hypervisor/port.ts';
import { detachGiveUpMs } from '../limits.ts';
import type { Server } from '../records.ts';
import { openRequestFor } from '../server/outcomes.ts';

/** A paused guest cannot answer, so its detach waits. So does one without a request that could show the failure. */
export const shouldGiveUpDetach = async (
  { runtime, hypervisor }: { readonly runtime: Runtime; readonly hypervisor: Hypervisor },
  server: Server,
  deviceId: string,
  thrown: unknown,
): Promise<boolean> => {
  const request = openRequestFor(server, `detach:${deviceId}`);
  if (!request) return false;
  if (!asShoalError(thrown).retryable) return true;
  const isLate = runtime.clock.wallMs() - request.atMs > detachGiveUpMs;
  return isLate && (await hypervisor.power(server.id)) === 'running';
};
