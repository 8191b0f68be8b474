/** How eager the ring is. `defaultSettings` for production, `rehearsalSettings` for hosts on one machine. */
import { minuteMs, secondMs } from '../../proto/units.ts';
import type { GrowthSettings } from './growth.ts';

export interface RingSettings extends GrowthSettings {
  /** A new cluster has 2^bits partitions. Tables need it to be 8 or less. */
  readonly partitionBits: number;
  /** A host joins the layout once it has been alive for so long: one that flaps moves no data. */
  readonly joinStableMs: number;
  /** Hosts that are ready to join the layout wait this long for others that are on the roster and still starting. */
  readonly startWaitMs: number;
  /** A dead host leaves the layout after so long: a reboot moves no data. */
  readonly deadRemoveMs: number;
  /** The second in line proposes this much after the first, the third twice: about a round of votes with retries. */
  readonly proposerStepMs: number;
  /** How often the ring looks whether something is due while a change is on its way, besides at each event. */
  readonly tickMs: number;
}

export const defaultSettings: RingSettings = {
  partitionBits: 8,
  // One partition is then 3% of a host's share, which lets balancing keep every host within 10%.
  partitionsPerHostMin: 32,
  growthSteps: 16,
  emptyFillMax: 0.01,
  joinStableMs: 10 * secondMs,
  startWaitMs: minuteMs,
  deadRemoveMs: 10 * minuteMs,
  proposerStepMs: 3 * secondMs,
  tickMs: 500,
};

export const rehearsalSettings: RingSettings = {
  ...defaultSettings,
  // A dev cluster is nearly empty, and should still show growth in steps.
  emptyFillMax: 0,
  joinStableMs: secondMs,
  proposerStepMs: secondMs,
  tickMs: 100,
};
