/** A host backs up a real guest and drills it. A second host follows it as a standby, and a third restores the cloud. */
import test from 'ava';
import { qemuMissing } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { skipIf } from '../skip.ts';
import { openManual } from './manual.ts';

const asRoot = skipIf(test, (process.getuid() !== 0 && 'it needs root') || qemuMissing());
const inDirectory = (commands) => commands.replace(/s3:\/\/BUCKET.* --credentials-file FILE/, '/mnt/backups');

asRoot('manual: back up, drill, restore a server, promote a standby, restore the cloud', async (t) => {
  const image = await guestImage();
  const manual = await openManual(t);
  const { on } = manual;
  const follow = (page, heading, host = 'node1') =>
    manual.follow(page, heading, { 'any host': [host] }, inDirectory);
  const waitOn = async (host, command) => (await manual.node(host)).waitFor(command);
  await on('node1', './install.sh --init --lan 192.0.2.100-192.0.2.199');
  await on('node1', `shoal launch ${image} --name web --memory 128 -- 'echo kept >note; sync' </dev/null`);

  t.regex(await follow('backups', 'Backups'), /is intact/);
  t.regex(await follow('backups', 'Run a backup'), /succeeded/);
  t.regex(await follow('backups', 'Drills'), /passed/);

  await on('node2', './install.sh');
  await follow('standby', 'Set it up', 'node2');

  await on('node1', 'shoal server delete web --wait');
  await manual.follow('../guides/restore', 'Restoring from a backup', {}, (commands) =>
    commands.replace(/^shoal backup restore (volume|bucket|project).*/gm, ''),
  );
  await on('node1', 'shoal floating-ip create --server web');
  t.is(await on('node1', 'shoal server ssh web -- cat note </dev/null'), 'kept');
  await manual.destroy('node1');

  await on('node3', './install.sh');
  await follow('restore', 'Steps', 'node3');
  await waitOn('node3', 'shoal server show web | grep ACTIVE');
  await manual.destroy('node3');

  await manual.follow('standby', 'Promote', { 'any host': ['node2'] }, (commands) =>
    commands.replace(/^shoal backup target set.*/m, ''),
  );
  await waitOn('node2', 'shoal server show web | grep ACTIVE');
});
