/** Opens the parts of backup, which stand on all services. */
import { openTargets } from '../backup/targets.ts';
import type { Api } from '../http/frame.ts';
import type { Core } from './core.ts';
import type { Services } from './services.ts';

export interface Backup {
  /** Begins the background work, once the cluster serves. */
  start(): void;
}

/** `operatorApi` serves a route on the API port and on the admin socket. */
export const openBackup = (core: Core, _services: Services, _operatorApi: Api): Backup => {
  const starts: (() => void)[] = [];
  openTargets(core.tables);

  return {
    start() {
      for (const start of starts) start();
    },
  };
};
