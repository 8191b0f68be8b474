/** The dev cluster that all parts share. No part may await at its top level: ava starts once a test or hook is declared. */

import { connect } from '../../../cli/client.ts';
import { until } from '../../until.ts';
import { startCloud } from '../cloud.ts';

export const cloud = await startCloud(3);
/** The host that dies: it founded the cluster, runs the guest and serves the panel. */
export const victim = await cloud.host('shoal-1');
export const { token, storageUrl } = await cloud.token(victim.name);
export const api = await connect({ data: cloud.directory, cloud: 'shoal-2' });

export const untilGreen = () =>
  until('the cluster is healthy', { catches: true }, async () => {
    const { status, findings } = await cloud.health();
    if (status !== 'green') throw new Error(findings.join('; '));
    return true;
  });
