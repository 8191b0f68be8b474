import test from 'ava';
import { serversScenario } from '../scenario/servers.ts';
import { isCaught } from './search.ts';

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
