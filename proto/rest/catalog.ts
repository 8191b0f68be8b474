/** The routes of all APIs, from which the client's types and the OpenAPI document are made. */
import { adminRoutes } from './cluster/admin.ts';
import { rewindRoutes } from './cluster/rewind.ts';
import { savedFileRoutes } from './cluster/saved-file.ts';
import { exportServer } from './cluster/server-export.ts';
import { clusterRoutes } from './cluster.ts';
import { computeRoutes } from './compute.ts';
import { identityRoutes } from './identity.ts';
import { imageRoutes } from './image.ts';
import { balancerRoutes, emptyListRoutes, partRoutes } from './load-balancer.ts';
import { createBodies, type ResourceKind } from './network/bodies.ts';
import { networkRoutes, resourceRoutes } from './network.ts';
import { objectRoutes } from './object.ts';
import type { Route } from './route.ts';
import { endExport, exportVolume } from './volume/export.ts';
import { metadataRoutes, transferRoutes, versionRoutes, volumeRoutes } from './volume.ts';

type ResourceRoutes = { [Kind in ResourceKind]: ReturnType<typeof resourceRoutes<Kind>> }[ResourceKind];

/** These exist on the admin socket only. */
export const socketRoutes = [...Object.values(adminRoutes), exportVolume, endExport];

/** Nested in any way. */
const tables = {
  identity: identityRoutes,
  compute: computeRoutes,
  image: imageRoutes,
  volume: [
    volumeRoutes,
    versionRoutes,
    [metadataRoutes('Volume'), metadataRoutes('Snapshot')],
    [transferRoutes('/os-volume-transfer', 0), transferRoutes('/volume-transfers', 55)],
  ],
  network: [
    networkRoutes,
    Object.keys(createBodies).map((kind) => resourceRoutes(kind as never) as object as ResourceRoutes),
  ],
  loadBalancer: [balancerRoutes, partRoutes, emptyListRoutes],
  object: objectRoutes,
  cluster: [clusterRoutes, rewindRoutes, exportServer, savedFileRoutes, socketRoutes],
} as const;

type RoutesIn<Table> = Table extends { readonly method: string }
  ? Table
  : Table extends readonly (infer Entry)[]
    ? RoutesIn<Entry>
    : { [Key in keyof Table]: RoutesIn<Table[Key]> }[keyof Table];

export type RouteOf<Api extends keyof typeof tables> = RoutesIn<(typeof tables)[Api]>;

const routesIn = (table: object): Route[] =>
  'method' in table ? [table as Route] : Object.values(table).flatMap(routesIn);

export const allRoutes: readonly Route[] = routesIn(tables).filter(
  // A rule cannot be changed.
  ({ api, name }) => `${api}.${name}` !== 'network.updateSecurityGroupRule',
);
