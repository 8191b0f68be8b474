/** The planned procedures of the operator's manual, one after the other on one cluster. */
import test from 'ava';
import { skipIf } from '../skip.ts';
import { installCluster, openManual } from './manual.ts';

const asRoot = skipIf(test, process.getuid() !== 0 && 'it needs root');
const three = ['node1', 'node2', 'node3'];

asRoot('manual: install, add, restart, drain, replace, change of address, move the data', async (t) => {
  const manual = await openManual(t);
  const left = new Set(manual.page('hosts').sections.keys());
  const follow = (heading) => {
    left.delete(heading);
    return manual.follow('hosts', heading);
  };
  const hostOf = async (name) =>
    JSON.parse(await manual.on('node1', `shoal host show ${name} --output json`));
  await installCluster(manual);
  left.delete('Look at the cluster');
  t.regex(await manual.look('hosts', 'Look at the cluster'), /^green: 3 of 3/);

  await follow('Add a host');
  t.true((await hostOf('node4')).partitions > 0);
  await manual.store('node1');
  await follow('Restart a host');
  await follow('Reboot a host');
  await follow('Drain and remove a host');
  await manual.check(three);

  await follow('Replace a host');
  const history = JSON.parse(await manual.on('node1', 'shoal layout history --output json'));
  t.is(history.find(({ reason }) => reason === 'drained: node3').replicas, 3);
  await manual.on('node2', 'mkdir -p /mnt/disk2');
  t.regex(await follow('Add a disk'), /node2 +\/mnt\/disk2 +chunks +in-use/);

  await follow('Add a host for a limited time');

  await follow('Rename a host');
  t.is((await hostOf('rack1-e')).zone, 'node5');
  await manual.on('node1', 'shoal host rename rack1-e node5');
  await manual.on('node2', 'shoal server list');

  await manual.on('node2', 'ip address flush eth0; ip address add 192.0.2.102/24 dev eth0');
  await follow("Change a host's address");
  t.is(new URL((await hostOf('node2')).apiUrl).hostname, '192.0.2.102');
  await manual.on('node2', 'mkdir /mnt/new');
  await manual.follow('data-directory', 'Move it to another disk');

  await manual.follow('monitoring', 'Prometheus');
  // node2 has just restarted, and may get the secret only with the next exchange of settings.
  t.regex(
    await manual.on(
      'node1',
      'curl -sSf --retry 30 --retry-delay 2 --retry-all-errors --noproxy "*" -H "Authorization: Bearer $(cat shoal-secret)" 192.0.2.102:9700/metrics',
    ),
    /^shoal_hosts\{state="alive"\} 3$/m,
  );
  t.regex(await manual.follow('monitoring', 'The audit journal'), /host\.remove/);
  await manual.check(['node1', 'node2', 'node5']);
  t.deepEqual([...left], [], 'every procedure of the page has run');
});
