import { globSync, readFileSync } from 'node:fs';
import test from 'ava';
import { discards } from '../../proto/rest/discards.ts';
import { apiRoot } from '../../proto/rest/route.ts';
import { commandTrials, panelTrials } from '../e2e/discard-trials.ts';
import { changingRoutes } from './changing-routes.ts';
import { keepingRoutes } from './keeping-routes.ts';

test('every changing route and action either discards data or is known to keep it', (t) => {
  t.deepEqual(
    [...new Set(changingRoutes.map(({ key }) => key))].sort(),
    [...Object.keys(discards), ...keepingRoutes].sort(),
    'add it to proto/rest/discards.ts, or to test/proto/keeping-routes.ts',
  );
});

for (const [client, trials] of Object.entries({ cli: commandTrials, 'agent/panel': panelTrials }))
  test(`each discarding request of ${client} has a trial`, (t) => {
    const source = globSync(`${client}/**/*.ts`)
      .map((file) => readFileSync(file, 'utf8'))
      .join('\n');
    const isSent = ({ key, route: { api, method, path }, action }) =>
      source.includes(`'${key}'`) ||
      (action
        ? new RegExp(`'${action}'[,):]|\\{ ${action}:`).test(source)
        : source.includes(`'${method} ${path.replace(apiRoot[api], '')}'`));
    const tried = new Set(trials.map(({ key }) => key));
    const sent = changingRoutes.filter((each) => each.key in discards && isSent(each)).map(({ key }) => key);
    t.true(sent.length > 10);
    t.deepEqual(
      sent.filter((key) => !tried.has(key)),
      [],
      'add it to test/e2e/discard-trials.ts',
    );
  });
