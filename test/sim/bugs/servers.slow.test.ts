import test from 'ava';
import { plant, withBug } from './plant.ts';
import { isCaught } from './search.ts';

const bugs = {
  'an unshelve that the offload overtakes': {
    edit: { file: 'agent/compute/action/unshelve.ts', sound: 'latest.host !== null', broken: 'true' },
    seen: /True refusal: unshelve/,
  },
  'a guest that counts as stopped while it shuts down': {
    edit: { file: 'agent/compute/move/mover.ts', sound: 'isShuttingDown(server)', broken: 'false' },
    seen: /is said not to run/,
  },
  'a guest that counts as stopped after its stop has failed': {
    edit: { file: 'agent/compute/move/mover.ts', sound: 'mayRunInError(server)', broken: 'false' },
    seen: /is said not to run/,
    focus: { rounds: 1, hurried: 0, brokenStep: 'stopped' },
  },
};
for (const [bug, { edit }] of Object.entries(bugs)) plant(bug, [edit]);

const { serversScenario } = await import('../scenario/servers.ts');

for (const [bug, { seen, focus = { rounds: 0, hurried: 25 } }] of Object.entries(bugs)) {
  const sound = serversScenario(undefined, focus);
  test.serial(bug, isCaught, { broken: withBug(bug, sound), sound, seen, seedsMax: 10 });
}

const overwriteBlindly = (cloud) =>
  cloud.onAgent.push(({ agent, runtime }) => {
    const { table } = agent.declaredTables().find(({ schema }) => schema.name === 'server');
    const { change } = table;
    table.change = async (projectId, id, next) => {
      const seen = await table.get(projectId, id);
      const wanted = next(seen);
      if (wanted === seen) return seen;
      await runtime.timers.sleep(200);
      return change(projectId, id, () => wanted);
    };
  });

test.serial('a server that is changed from an outdated read', isCaught, {
  broken: serversScenario(overwriteBlindly, { rounds: 1 }),
  sound: serversScenario(undefined, { rounds: 1 }),
  seen: /should be one of|does not come to rest/,
  seedsMax: 20,
});
