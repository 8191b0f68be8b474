import test from 'ava';
import { checkLimit, checkTogether, limitMax, withoutConflicts } from '../../agent/disk/io-limits.ts';

test("I/O limits: a value is a whole number up to QEMU's bound", (t) => {
  for (const text of ['0', `${limitMax}`]) t.notThrows(() => checkLimit('key', text));
  for (const text of ['', '-1', '1.5', `${limitMax + 1}`])
    t.throws(() => checkLimit('key', text), { code: 'BAD_REQUEST' });
});

test('I/O limits: those that QEMU would refuse together are refused or dropped', (t) => {
  t.notThrows(() => checkTogether({ read_iops_sec: 5, read_iops_sec_max: 5, size_iops_sec: 1 }));
  const rate = { total_bytes_sec: 5 };
  for (const name of ['total_bytes_sec_max', 'read_bytes_sec', 'read_iops_sec_max', 'size_iops_sec']) {
    t.throws(() => checkTogether({ ...rate, [name]: 4 }), { code: 'BAD_REQUEST', message: new RegExp(name) });
    t.deepEqual(withoutConflicts({ ...rate, [name]: 4 }), rate);
  }
});
