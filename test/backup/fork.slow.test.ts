/** A project is forked while two real guests write, and again while the host that makes the fork is killed. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { logFile } from '../../cli/dev/agent-process.ts';
import { minuteMs } from '../../proto/units.ts';
import { qemuMissing } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { startDevCloud } from '../network/dev-cloud.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';

/** Each boot prints how many records it has found, and whom it reaches. Only the first one writes. */
const userData = (connect, talk, peer, outside) =>
  Buffer.from(`#!/bin/sh
cat > /etc/talk <<'END'
#!/bin/sh
. /etc/record-tools
keep() { echo $1 >> /log && echo "synced $1." > /dev/console; }
${talk}
END
cat > /etc/records <<'END'
#!/bin/sh
. /etc/record-tools
open_logs /log
count=$(count_of /log)
until ping -c 1 -W 1 ${peer}; do sleep 1; done
ping -c 2 -W 2 ${outside} && outside=open || outside=closed
echo "found $count with $(cat /sys/class/net/eth0/address), outside $outside." > /dev/console
[ $count = 0 ] && until ${connect} -e /etc/talk; do sleep 1; done
END
chmod +x /etc/talk /etc/records; echo '::once:/etc/records' >> /etc/inittab; sync
/etc/records > /dev/null 2>&1 &
`).toString('base64');

skipIf(test, qemuMissing())(
  'fork: two writing guests are copied at one instant, also if a host dies',
  async (t) => {
    t.timeout(20 * minuteMs);
    const cloud = await startDevCloud(3);
    t.teardown(cloud.stop);
    const { hosts, outsideAddress } = cloud;
    const imageRef = await cloud.addImage(await guestImage());
    const network = await cloud.addNetwork({ cidr: '10.1.0.0/24' });
    const add = async (name, host, fixed_ip, user_data) => {
      const server = { name, imageRef, flavorRef: '42', user_data, availability_zone: host.name };
      return (
        await cloud.nova('POST', '/servers', {
          server: { ...server, networks: [{ uuid: network.id, fixed_ip }] },
        })
      ).server.id;
    };
    // The second stores a record only after the first has, which then waits for it.
    const send = 'while rest 0.1; do n=$((n + 1)); keep $n; echo $n; read done || exit; done';
    const originals = [
      await add(
        'first',
        hosts[0],
        '10.1.0.11',
        userData('nc 10.1.0.12 7000', send, '10.1.0.12', outsideAddress),
      ),
      await add(
        'second',
        hosts[1],
        '10.1.0.12',
        userData('nc -l -p 7000', 'while read n; do keep $n; echo; done', '10.1.0.11', outsideAddress),
      ),
    ];

    const textOf = (file) => (existsSync(file) ? readFileSync(file, 'latin1') : '');
    const lastPrinted = (id, pattern) =>
      [
        ...hosts
          .map(({ dataDir }) => textOf(join(dataDir, 'machines', id, 'console.log')))
          .join()
          .matchAll(pattern),
      ].at(-1);
    const booted = (id) =>
      until(`${id} has booted`, async () => {
        await sleep(300);
        const [, count, mac, outside] = lastPrinted(id, /found (\d+) with (\S+), outside (\w+)\./g) ?? [];
        return mac && { count: Number(count), mac, outside };
      });
    const synced = () => Number(lastPrinted(originals[1], /synced (\d+)\./g)?.[1] ?? 0);
    const writesOn = async () => {
      const before = synced();
      await until('the originals write', { catches: true }, async () => synced() > before + 5);
      return synced();
    };
    const before = await Promise.all(originals.map(booted));
    t.like(before, [{ outside: 'open' }, { outside: 'open' }]);

    const check = async ({ status, error, items }, least) => {
      t.deepEqual([status, error], ['succeeded', null]);
      const [first, second] = await Promise.all(
        originals.map((id) => booted(items.find((item) => item.id === id).newId)),
      );
      t.log({ least, first, second });
      t.like(
        [first, second],
        before.map(({ mac }) => ({ mac, outside: 'closed' })),
      );
      t.true(second.count >= least && [0, 1].includes(first.count - second.count));
      await writesOn();
    };
    const least = await writesOn();
    await check(
      JSON.parse(
        await cloud.shoalOk('project', 'fork', 'admin', '--as', 'one', '--wait', '--output', 'json'),
      ),
      least,
    );
    await cloud.shoalOk('project', 'keep', 'one');
    await cloud.shoalOk('project', 'delete', 'one', '--purge');

    const pauses = (host) => textOf(logFile(host)).match(/Held the writes.*/g) ?? [];
    const [later, pauseCount] = [await writesOn(), pauses(hosts[2]).length];
    const { id } = (await cloud.operator('POST', '/forks', { project: 'admin', as: 'two' }, hosts[2]))
      .restore;
    await until('the disks are cut', () => pauses(hosts[2]).length > pauseCount);
    process.kill(hosts[2].pid, 'SIGKILL');
    await writesOn();
    const show = async () => (await cloud.operator('GET', `/restores/${id}`, undefined, hosts[0])).restore;
    await until(
      'another host has ended the fork',
      { catches: true },
      async () => (await show()).endedAtMs !== null,
    );
    await check(await show(), later);
    t.log(hosts.flatMap(pauses));
  },
);
