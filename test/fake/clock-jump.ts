import { learn } from '../../agent/membership/clock/agreement.ts';
import { clusterClock } from '../../agent/membership/clock/cluster-clock.ts';

/** Makes a rig's clock that of a cluster whose clocks have all jumped. Returns the function that corrects them. */
export const jumpClock = (clock, byMs) => {
  const { wallMs } = clock;
  const jumped = clusterClock({ wallMs: () => wallMs() + byMs, monotonicMs: wallMs });
  for (const offsetMs of [0, byMs]) jumped.known = learn(jumped.known, offsetMs, [], wallMs());
  Object.assign(clock, { wallMs: jumped.wallMs, agreement: jumped.agreement });
  return () => void Object.assign(clock, { wallMs, agreement: undefined });
};
