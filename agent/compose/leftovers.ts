/** Reports in health what deleted projects have left. */
import { type Leftovers, watchLeftovers } from '../cluster/project/leftovers.ts';
import { shardOf } from '../table/transaction/keys.ts';
import { ownShards } from '../table/transaction/own-shards.ts';
import type { Core } from './core.ts';
import type { Services } from './services.ts';

export const openLeftovers = (
  core: Core,
  { identity, projectResources }: Services,
): Pick<Leftovers, 'start'> => {
  const { runtime, members } = core;
  const { deletedProjects: deleted, standingOf } = identity;
  const isCounter = (): boolean => ownShards(members).includes(shardOf('deleted projects'));
  const leftovers = watchLeftovers({ runtime, deleted, standingOf, services: projectResources, isCounter });
  core.closing('deleted projects', leftovers.stop);
  core.addHealthCheck(leftovers.findings);
  return leftovers;
};
