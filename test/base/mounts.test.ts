import test from 'ava';
import { poolOf, sumByPool } from '../../agent/base/mounts.ts';

const isShared = (first, second) => {
  const mountinfo = `1 0 0:40 / /proc rw - ${first} rw\n2 0 0:41 / /dev rw shared:1 - ${second} rw\n`;
  return poolOf('/proc', mountinfo) === poolOf('/dev', mountinfo);
};

test('subvolumes and datasets share a pool, whatever their device numbers', (t) => {
  t.true(isShared('btrfs /dev/sda', 'btrfs /dev/sda'));
  t.true(isShared('zfs tank', 'zfs tank/b/c'));
  t.false(isShared('btrfs /dev/sda', 'btrfs /dev/sdb'));
  t.false(isShared('zfs tank/a', 'zfs tank2/a'));
  t.false(isShared('tmpfs tmpfs', 'tmpfs tmpfs'));
});

test('a pool counts once, with the most that any of its directories sees', (t) => {
  t.is(
    sumByPool([
      ['tank', 70],
      [8, 5],
      ['tank', 10],
    ]),
    75,
  );
});
