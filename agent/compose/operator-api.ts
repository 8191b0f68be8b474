/** Connects the operator API to the modules that it reports on and controls. */
import { serveState } from '../cluster/host-state.ts';
import { serveOperator } from '../cluster/operator.ts';
import { recorder } from '../cluster/recorder.ts';
import { serveSettings } from '../cluster/serve-settings.ts';
import type { Core } from './core.ts';
import { openInviteBook } from './invites.ts';
import type { Services } from './services.ts';
import { stateOf } from './state.ts';

export const openOperatorApi = (core: Core, { http }: Services, isReady: () => boolean): void => {
  const { runtime, directory, peer, members, ring, tables, chunks, chunkDirectories, journal } = core;
  const { rpc, roster } = peer;
  const invites = openInviteBook({ tables, clock: runtime.clock });
  const directories = [directory, ...chunkDirectories];
  const health = {
    rpc,
    state: stateOf({ ring, tables, chunks, clock: runtime.clock, directories, findings: core.findings }),
  };
  serveState(health);
  serveSettings({ ...core, http, recorder: recorder(journal) });
  serveOperator({
    ...{ http, members, journal, health },
    upkeep: {
      rpc,
      state() {
        const { repair, scrub } = chunks.upkeep();
        return { repair: { ...repair, rowsToHeal: tables.status().rowsToHeal }, scrub };
      },
      run(what) {
        chunks.run(what);
        if (what === 'repair') tables.heal();
      },
    },
    layout: ring,
    roster,
    clock: runtime.clock,
    events: { journal, runtime },
    isReady,
    async createInvite(expiresInSeconds, hostExpiresInSeconds) {
      const invite = peer.invites.issue({ lifeMs: expiresInSeconds * 1_000 });
      await invites.keep(invite, hostExpiresInSeconds && hostExpiresInSeconds * 1_000);
      return invite;
    },
  });
  peer.invites.serve({ consume: invites.consume, welcome: async () => null });
};
