/** Lets an operator end the hold on deletion that follows a jump of all clocks. */
import { clusterRoutes } from '../../proto/rest/cluster.ts';
import type { Api } from '../http/frame.ts';
import type { ClockWatch } from '../membership/clock/clock-watch.ts';
import type { Clock } from '../runtime/ports.ts';

export const serveClock = (http: Api, watch: ClockWatch, clock: Clock): void =>
  http.serve(clusterRoutes.acceptClock, async (request) => {
    const body = { jumpMs: await watch.accept(), time: new Date(clock.wallMs()).toISOString() };
    request.record('clock.accept', 'cluster', body);
    return { body };
  });
