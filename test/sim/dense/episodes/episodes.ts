/**
 * Short sequences for what the model has no kinds for, such as large objects or a LAN. Each is played in projects of its own, which are
 * then deleted and purged. So the next comparison also finds what an episode has left behind, or has changed for the tenants.
 */
import { s3Grants, s3Policies, swiftLists } from './access.ts';
import * as balancers from './balancers.ts';
import * as identity from './identity.ts';
import * as images from './images.ts';
import * as lan from './lan.ts';
import { addresses, groupRules, routing, sharing } from './networks.ts';
import * as points from './points.ts';
import * as s3 from './s3.ts';
import * as s3Outside from './s3-outside.ts';
import { type Episode, openScene } from './scene.ts';
import * as servers from './servers.ts';
import * as swift from './swift.ts';

const episodes: Record<string, Episode> = {
  s3Grants,
  s3Policies,
  swiftLists,
  ...s3,
  ...s3Outside,
  ...swift,
  ...images,
  ...identity,
  addresses,
  groupRules,
  routing,
  sharing,
  ...lan,
  ...balancers,
  ...servers,
  ...points,
};
export const episodeNames = Object.keys(episodes);

export const playEpisode = async (turn, name: string): Promise<void> => {
  const scene = await openScene(turn);
  await episodes[name](scene);
  await scene.close();
};
