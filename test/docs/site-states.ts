/** The page on a site's states, from the tables that decide its commands. */
import { type Rule, rules, states } from '../../agent/backup/site/state-table.ts';
import { code, generatedNote, page, table } from './markdown.ts';

const words = {
  guests: { run: 'Run', off: 'Off', tests: 'Only tests' },
  changes: { all: 'Taken', admins: 'Only from admins', none: 'Refused' },
  backups: { all: 'Made', begun: 'No new ones but its own', none: 'None' },
};

const movesOf = ({ moves }: Rule): string =>
  [...Map.groupBy(Object.entries(moves), ([from, to]) => (from === to ? '' : to))]
    .filter(([to]) => to)
    .map(([to, own]) => `${own.map(([from]) => code(from)).join(', ')} → ${code(to)}`)
    .join('; ');

const staysOf = ({ moves }: Rule): string =>
  Object.entries(moves)
    .flatMap(([from, to]) => (from === to ? code(from) : []))
    .join(', ');

export const siteStatesReference = (): string =>
  page(
    '# Site states',
    generatedNote,
    'Every cluster is in one of these states. [A standby site](../operate/standby.md) has the commands.',
    table(
      ['State', 'Meaning', 'Servers', 'Changes', 'Backups'],
      Object.entries(states).map(([name, { meaning, guests, changes, backups }]) => [
        code(name),
        meaning,
        words.guests[guests],
        words.changes[changes],
        words.backups[backups],
      ]),
    ),
    'In a state that its row does not name, a command gives 409 and changes nothing.',
    table(
      ['Event', 'Moves', 'Keeps the state'],
      Object.values<Rule>(rules).map((rule) => [rule.title, movesOf(rule), staysOf(rule)]),
    ),
    '## When a command needs --force',
    '`standby hand-over --cancel` starts the servers of this site again, so it needs `--force` whenever another site may be running them. That is always so in `replaced` and `following`, and in any state once the site finds that a standby was promoted. In `handed-over` it also needs `--force` if a backup target does not answer, because the site then cannot tell.',
    'Once a site in `following` has fetched a backup of its successor, even `--force` does not cancel. Use `standby promote` there.',
    '`standby promote` needs `--force` unless the other site has handed over, and always with `--backup`.',
  );
