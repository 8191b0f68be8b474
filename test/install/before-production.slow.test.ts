/** The acceptance test of docs/operate/before-production.md, with the small guest, less data and shorter runs. */
import test from 'ava';
import { qemuMissing } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { installCluster, openManual } from './manual.ts';

const missing =
  (process.getuid() !== 0 && 'it needs root') || qemuMissing() || lacking('fio', 'iperf3', 'iputils-ping');
const bothSums = /^large: OK\nsmall: OK$/m;

const smaller = {
  '--size=256M': '--size=8M',
  '--runtime=20': '--runtime=2',
  '--size=1G': '--size=32M',
  '--bidir': '--bidir --time 1 --bitrate 1G',
  'ping -q': 'ping -q -i 0.05',
  '--memory 2G --disk 20': '--memory 256 --disk 1',
  'count=1024': 'count=8',
  'count=5000': 'count=200',
  'count=256': 'count=8',
};

/** BusyBox's own `dd` cannot sync each write. */
const addGnuDd = `shoal server ssh trial -- 'sudo rm /bin/dd; sudo tee /bin/dd >/dev/null; sudo chmod +x /bin/dd; sync' </bin/dd`;

skipIf(test, missing)('manual: three hosts pass the acceptance test', async (t) => {
  const image = await guestImage();
  const manual = await openManual(t);
  const { on } = manual;
  const left = new Set(manual.page('before-production').sections.keys());
  const adapt = (commands) =>
    Object.entries(smaller)
      .reduce((text, [from, to]) => text.replace(from, to), commands)
      .replace(/launch debian-13(.*)/, `launch ${image}$1\n${addGnuDd}`);
  const follow = (heading) => {
    left.delete(heading);
    return manual.follow('before-production', heading, { 'every host': ['node1', 'node2', 'node3'] }, adapt);
  };
  const hostOfServer = async () =>
    JSON.parse(await on('node1', 'shoal server show trial --output json'))['OS-EXT-SRV-ATTR:host'];
  await installCluster(manual, { hasLan: true });
  await on('node1', 'shoal backup target add offsite --url /mnt/backups --key-file recovery.key');

  t.regex(await follow('Check the hosts'), /^green: 3 of 3/m);
  await follow('Measure the disks');
  t.is(await on('node1', 'find /var/lib/shoal -name fio-test'), '');
  t.regex(await follow('Measure the network'), / 0% packet loss/);
  await follow("Measure a guest's disk");
  t.is(await hostOfServer(), 'node3');
  const migrated = await follow('Migrate a busy guest');
  t.regex(migrated, bothSums);
  t.true(Number(migrated.split('\n').at(-1)) > 0, 'the guest has written meanwhile');

  const writing = follow("Pull a host's power");
  await (await manual.node('node1')).waitFor(`grep -x 20 ${manual.work}/release/acknowledged`);
  const powerOn = await manual.cutPower('node3');
  await writing;
  left.delete('Check the failover');
  const failedOver = await manual.look('before-production', 'Check the failover');
  t.regex(failedOver, /^yellow.*node3 is dead/s);
  t.regex(failedOver, bothSums);
  const newHost = await hostOfServer();
  t.not(newHost, 'node3');
  await manual.look('failover', 'When a host dies', {}, (commands) => commands.replace('db1', 'trial'));

  await powerOn();
  await follow('Bring the host back');
  await until('every host has scrubbed', { everyMs: 3_000 }, async () => {
    const hosts = JSON.parse(await on('node1', 'shoal scrub status --output json'));
    return hosts.every(
      ({ state }) => state?.lastPass?.bytes > 0 && state.lastPass.damaged === 0 && !state.running,
    );
  });
  await manual.look('before-production', 'Bring the host back', {}, (commands) =>
    commands.replace('shoal scrub run', ''),
  );
  t.is(await hostOfServer(), newHost);

  t.regex(await follow('Restore a backup'), bothSums);
  await follow('Clean up');
  t.deepEqual([...left], [], 'every step of the page has run');
});
