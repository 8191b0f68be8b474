import test from 'ava';
import { hostsOf, openViews } from '../../agent/disk/process/view.ts';

test('a view shares its lists with the last, but has a host as soon as the roster does', (t) => {
  const roster = ['a', 'b'];
  let down = '';
  const viewOf = openViews({
    self: 'a',
    all: () => roster,
    removed: () => [],
    isReachable: (host) => host !== down,
    isLeaving: () => false,
    spread() {},
    areFull: () => false,
    placementBasis: () => down,
  });
  const view = () => viewOf([], {});
  t.is(view().unreachable, view().unreachable);
  roster.push('c');
  t.true(hostsOf(view).isReachable('c'));
  down = 'b';
  t.deepEqual(view().unreachable, ['b']);
});
