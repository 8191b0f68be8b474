/** All actions of the scenario `dense`, and the calls that are left out of it. */
import type { Area } from './action.ts';
import { backups } from './areas/backups.ts';
import { balancers } from './areas/balancers.ts';
import { buckets } from './areas/buckets.ts';
import { catalog } from './areas/catalog.ts';
import { delegation } from './areas/delegation.ts';
import { flavorsAndPlacement } from './areas/flavors.ts';
import { floatingIps } from './areas/floating-ips.ts';
import { hosts } from './areas/hosts.ts';
import { identity } from './areas/identity.ts';
import { images } from './areas/images.ts';
import { metadefs } from './areas/metadefs.ts';
import { networks } from './areas/networks.ts';
import { objects } from './areas/objects.ts';
import { operator } from './areas/operator.ts';
import { points } from './areas/points.ts';
import { serverMoves } from './areas/server-moves.ts';
import { servers } from './areas/servers.ts';
import { volumeAccess } from './areas/volume-access.ts';
import { volumes } from './areas/volumes.ts';

/** A kind that is listed below another comes after it. */
export const areas: Area[] = [
  servers,
  serverMoves,
  flavorsAndPlacement,
  volumes,
  volumeAccess,
  points,
  images,
  networks,
  floatingIps,
  balancers,
  identity,
  delegation,
  catalog,
  metadefs,
  buckets,
  objects,
  backups,
  operator,
  hosts,
];
