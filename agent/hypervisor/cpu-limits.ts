/** A machine's part of the host's CPU time, with the meaning that libvirt gives it. */
export interface CpuLimits {
  /** Its weight against other machines while the host is busy. Absent: `defaultShares`. */
  readonly shares?: number;
  /** Each vCPU runs for at most `quotaUs` in each `periodUs`. Absent: no limit. */
  readonly bandwidth?: { readonly quotaUs: number; readonly periodUs: number };
}

/** The kernel's defaults. */
export const defaultShares = 1_024;
export const defaultPeriodUs = 100_000;
