import { proveThroughApi } from './through-api.ts';

proveThroughApi('lxc', async (t, ssh) => {
  t.regex(await ssh('cat /proc/self/uid_map'), /^0\s+\d{10}\s+65536$/);
  const sizeKiB = Number(await ssh("df -k / | awk 'END { print $(NF - 4) }'"));
  t.true(sizeKiB > 900_000 && sizeKiB <= 2 ** 20, `the root has ${sizeKiB} KiB`);
  t.is(await ssh('ls /dev | grep -c -E "loop|vd|sd"; true'), '0');
  const allocate = (size) => ssh(`dd if=/dev/zero of=/dev/null bs=${size} count=1 2> /dev/null; echo $?`);
  t.is(await allocate('32M'), '0');
  await ssh(
    `sudo sh -c 'for file in /sys/fs/cgroup/memory/memory.*limit_in_bytes /sys/fs/cgroup/memory.max; do echo 1G > $file; done' 2> /dev/null; true`,
  );
  t.is(await allocate('200M'), '137', 'it cannot raise its memory limit');
});
