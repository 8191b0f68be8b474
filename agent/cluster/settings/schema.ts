/** Everything that `config.json` may hold, and how the agent's modules read it. */
import { type Static, Type } from 'typebox';
import { ClusterSettings } from './cluster-schema.ts';
import { HostSettings } from './host-schema.ts';

export const HostConfig = Type.Object({ ...HostSettings.properties, ...ClusterSettings.properties });
export type HostConfig = Static<typeof HostConfig>;

export interface Settings {
  /** The host's file, overridden by the cluster-wide values. Cheap enough to call for every request. */
  current(): HostConfig;
  /** Called after a cluster-wide value has changed. */
  onChange(listener: () => void): void;
  /** Settings for a module that reads them at each use: one object that always holds what `select` returns. */
  track<T extends object>(select: (config: HostConfig) => T): T;
}
