/** How a host that is alive can be sick, and what its programs then get from it. */
import { ShoalError } from '../../../proto/error.ts';
import { flush } from '../key-value.ts';
import type { Host } from '../node.ts';

export interface Ailments {
  isReadOnly: boolean;
  /** Added to each sync. */
  slowMs: number;
  /** Added to each step of the hypervisor. */
  stepDelayMs?: number;
  /** The hypervisor cannot read its machines' local disks. */
  areDisksAway?: boolean;
  /** /run has no room for permits. */
  isRunFull?: boolean;
  /** While the disk hangs: since when, and the syncs that wait. */
  hang?: { readonly sinceMs: number; readonly waiting: (() => void)[] };
  /** The share of calls that fail, by kind: `file`, `store`, `program` or `hypervisor`. */
  failing: Record<string, number>;
  /** As SMART reports it. */
  wornPercent: number;
  lan?: 'pulled cable' | 'wrong VLAN' | 'firewall on the bridge' | 'forward chain';
}

export const healthy = (): Ailments => ({ isReadOnly: false, slowMs: 0, failing: {}, wornPercent: 0 });

export const systemError = (code: string, what: string) =>
  Object.assign(new Error(`${code}: ${what}`), { code });

export const requireWritable = ({ isReadOnly }: Ailments, what: string): void => {
  if (isReadOnly) throw systemError('EROFS', what);
};

/** The host with its ailments in its disk. */
export const ailing = (host: Host, ailments: Ailments): Host => {
  const writing =
    (name) =>
    (...args) => {
      requireWritable(ailments, args[0]);
      host.disk[name](...args);
    };
  const sync = (done) => {
    if (ailments.hang) ailments.hang.waiting.push(host.guard(() => sync(done)));
    else if (ailments.slowMs > 0) host.after(ailments.slowMs, () => host.disk.sync(done));
    else host.disk.sync(done);
  };
  const disk = { ...host.disk, write: writing('write'), cache: writing('cache'), sync };
  return { ...host, disk };
};

export const pause = (host: Host, delayMs: number): Promise<void> =>
  new Promise((resolve) =>
    host.after(delayMs, () => {
      host.world.wake();
      resolve();
    }),
  );

/** Throws if this call is one that fails. */
export const mayFail = (host: Host, ailments: Ailments, kind: string, what: string): void => {
  if (!(ailments.failing[kind] && host.random.chance(ailments.failing[kind]))) return;
  host.world.fault(`failed ${kind} call`);
  throw systemError(kind === 'program' ? 'EAGAIN' : 'EIO', what);
};

/** A synced write. If the power fails meanwhile, `apply` has run or has not. Throws INTERNAL. */
export const writeDurably = async (host: Host, ailments: Ailments, kind, what, apply): Promise<void> => {
  try {
    requireWritable(ailments, what);
    mayFail(host, ailments, kind, what);
  } catch (cause) {
    throw new ShoalError('INTERNAL', `Cannot write ${what}: ${cause.code}`, { cause });
  }
  await flush(host);
  apply();
};
