/** All scenarios of the agent itself, in the order in which they are run. */

import { addressesScenario } from './scenario/addresses.ts';
import { admissionScenario } from './scenario/admission.ts';
import { backupsScenario } from './scenario/backups.ts';
import { clocksScenario } from './scenario/clocks.ts';
import { cloudScenario } from './scenario/cloud.ts';
import { clusterScenario } from './scenario/cluster.ts';
import { containersScenario } from './scenario/containers.ts';
import { denseScenario } from './scenario/dense.ts';
import { disksScenario } from './scenario/disks.ts';
import { failoverScenario } from './scenario/failover.ts';
import { flowScenario } from './scenario/flow.ts';
import { growthScenario } from './scenario/growth.ts';
import { lossScenario } from './scenario/loss.ts';
import { membershipScenario } from './scenario/membership.ts';
import { namesScenario } from './scenario/names.ts';
import { outageScenario } from './scenario/outage.ts';
import { pointsScenario } from './scenario/points.ts';
import { registerScenario } from './scenario/register.ts';
import { ringScenario } from './scenario/ring.ts';
import { rosterScenario } from './scenario/roster.ts';
import { rowsScenario } from './scenario/rows.ts';
import { serversScenario } from './scenario/servers.ts';
import { sitesScenario } from './scenario/sites.ts';
import { splitScenario } from './scenario/split.ts';
import { watchScenario } from './scenario/watch.ts';
import { wideScenario } from './scenario/wide.ts';
import type { Scenario } from './scenario.ts';

export const scenarios: readonly Scenario[] = [
  membershipScenario(),
  clocksScenario(),
  rosterScenario(),
  ringScenario(),
  registerScenario(),
  namesScenario(),
  rowsScenario(),
  wideScenario(),
  containersScenario(),
  clusterScenario(),
  splitScenario(),
  growthScenario(),
  watchScenario(),
  lossScenario(),
  flowScenario(),
  addressesScenario(),
  admissionScenario(),
  failoverScenario(),
  disksScenario(),
  pointsScenario(),
  backupsScenario(),
  outageScenario(),
  cloudScenario(),
  serversScenario(),
  sitesScenario(),
  denseScenario(),
];

export const scenarioOf = (name: string): Scenario | undefined =>
  scenarios.find((each) => each.name === name);
