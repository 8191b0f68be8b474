/** Alerts in the operator API. */
import { clusterRoutes } from '../../../proto/rest/cluster.ts';
import type { Api } from '../../http/frame.ts';
import type { Alerts } from './open-alerts.ts';

export const serveAlerts = (http: Api, alerts: Pick<Alerts, 'test'>): void =>
  http.serve(clusterRoutes.testAlerts, async (request) => {
    const destinations = await alerts.test(request.signal);
    request.record('alert.test', 'cluster');
    return { body: { destinations } };
  });
