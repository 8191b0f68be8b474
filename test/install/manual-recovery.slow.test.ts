/** The procedures of docs/operate/recovery.md, each after the failure that it is for, on one cluster. */
import test from 'ava';
import { skipIf } from '../skip.ts';
import { installCluster, openManual } from './manual.ts';

const asRoot = skipIf(test, process.getuid() !== 0 && 'it needs root');
const three = ['node1', 'node2', 'node3'];
const killAgent = 'kill -9 $(cut -d" " -f1 /var/lib/shoal/agent.lock)';

asRoot('manual: recover from a lost password, disk, data directory, host and majority', async (t) => {
  const manual = await openManual(t);
  const { on } = manual;
  const left = new Set(manual.page('recovery').sections.keys());
  const follow = (heading) => {
    left.delete(heading);
    return manual.follow('recovery', heading);
  };
  await installCluster(manual);
  t.regex(await manual.look('monitoring', 'Green'), /^green/);

  await on('node3', killAgent);
  await manual.store('node1');
  await (await manual.node('node1')).waitFor('shoal health | grep "node3 is dead"');
  t.regex(await manual.look('monitoring', 'Yellow'), /^yellow/);
  await follow('A host is down');

  // Each is 300,000 bytes long.
  const containers = `find /mnt/disk2 /var/lib/shoal/chunks -path '*/v2/chunk/*' -printf '%b\n'`;
  const chunks = `${containers} | awk '{ blocks += $1 } END { print int(blocks * 512 / 300000) }'`;
  const addDisk = `s|{|{"chunkDirectories": ["/mnt/disk2"],|`;
  const mountDisk = 'mkdir -p /mnt/disk2 && mount --bind "$(mktemp -d -p ~)" /mnt/disk2';
  await on('node2', `${mountDisk}; systemctl stop shoal; mv /var/lib/shoal/chunks/* /mnt/disk2`);
  await on('node2', `sed -i '1${addDisk}' /var/lib/shoal/config.json; systemctl start shoal`);
  t.is(await on('node2', chunks), '2');
  await on('node2', 'umount --lazy /mnt/disk2');
  await manual.store('node1');
  await (await manual.node('node1')).waitFor('shoal health | grep "A chunk directory of node2 has failed"');
  await on('node2', mountDisk);
  await follow('A chunk disk is lost');
  t.is(await on('node2', chunks), '3');

  await manual.destroy('node3');
  await follow('The data directory is lost');
  await manual.check(three);

  await manual.destroy('node3');
  await follow('A host is lost');
  await manual.check(['node1', 'node2']);
  await on('node3', `./install.sh --token ${await on('node1', 'shoal invite')}`);
  await manual.check(three);

  const [password] = (await follow('The admin password is lost')).split('\n');
  const login = `OS_AUTH_URL=http://192.0.2.3:9700/identity/v3 OS_USERNAME=admin OS_PROJECT_NAME=admin`;
  t.regex(await on('node3', `${login} OS_PASSWORD=${password} shoal object list`), /box/);
  t.regex(await on('node3', 'OS_CLIENT_CONFIG_FILE=clouds.yaml shoal object list --cloud shoal'), /box/);

  await Promise.all([manual.destroy('node2'), manual.destroy('node3')]);
  await (await manual.node('node1')).waitFor('shoal health | grep -c "is dead" | grep 2');
  t.regex(await manual.look('monitoring', 'Red'), /^red/);
  await follow('The majority is lost');
  await manual.store('node1');
  await manual.check(['node1']);
  await manual.follow('hosts', 'Add a host');
  await manual.check(['node1', 'node4']);

  // One of two is no majority either. This time the first host is the one that is lost.
  await manual.destroy('node1');
  // All machines share a working directory, and the credentials in it name a lost host.
  await on('node4', 'rm clouds.yaml');
  await on('node4', 'shoal host remove --force node1; shoal health --wait; shoal admin reset-password');
  await manual.check(['node4']);
  t.deepEqual([...left], [], 'every procedure of the page has run');
});
