/** The survey, on a made-up sysfs in which /dev is the data directory and /proc a plain disk. */
import { mkdirSync, mkdtempDisposableSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test from 'ava';
import { deviceName } from '../../../agent/chunk/disk/detect-class.ts';
import { imageHasScript } from '../../../agent/cluster/unlock/system/initramfs.ts';
import { surveyMachine, whyBootUnusable } from '../../../agent/cluster/unlock/system/survey.ts';
import { prng } from '../../sim/prng.ts';

const volume = { name: 'crypt', uuid: '01234567-89ab-cdef-0123-456789abcdef', device: '/dev/sda' };
const linkOf = (path) => `dev/block/${deviceName(statSync(path, { bigint: true }).dev)}`;

/** LVM on LUKS, as Debian's installer makes it. */
const machine = (t, files = {}, links = {}) => {
  const { path: root, remove } = mkdtempDisposableSync(join(tmpdir(), 'shoal-survey-'));
  t.teardown(remove);
  const place = (path) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    return join(root, path);
  };
  for (const [path, text] of Object.entries({
    'sys/block/sda/size': '1',
    'sys/block/dm-0/dm/uuid': `CRYPT-LUKS2-${volume.uuid.replaceAll('-', '')}-crypt\n`,
    'sys/block/dm-0/dm/name': 'crypt\n',
    'sys/block/dm-1/dm/uuid': 'LVM-x\n',
    'proc/self/mountinfo': '1 0 0:1 / / rw - ext4 a rw\n2 1 0:2 / /dev rw - ext4 b rw\n',
    'etc/crypttab': 'crypt UUID=x none luks,nofail\n',
    'etc/fstab': 'b /dev/ ext4 nofail,x-systemd.device-timeout=0 0 2\n',
    ...files,
  }))
    writeFileSync(place(path), text);
  const all = {
    'block/dm-0/slaves/sda': 'sda',
    'block/dm-1/slaves/dm-0': 'dm-0',
    [linkOf('/dev')]: 'dm-1',
    ...links,
  };
  for (const [path, device] of Object.entries(all))
    symlinkSync(join(root, 'sys/block', device), place(`sys/${path}`));
  return root;
};

test('survey: it finds LUKS under LVM, plain swap, and a volume group that is only partly encrypted', async (t) => {
  const swaps = { 'proc/swaps': 'Filename Type\n/proc/my\\040swap file\n' };
  t.deepEqual(await surveyMachine(['/dev', '/proc'], machine(t, swaps)), {
    volumes: [volume],
    plain: ['/proc', '/proc/my swap'],
    obstacles: [],
  });
  t.deepEqual((await surveyMachine(['/dev'], machine(t, {}, { 'block/dm-1/slaves/sda': 'sda' }))).plain, [
    '/dev',
  ]);
  const integrity = { 'sys/block/dm-0/dm/uuid': 'CRYPT-INTEGRITY-x' };
  t.deepEqual((await surveyMachine(['/dev'], machine(t, integrity))).plain, ['/dev']);
});

test('survey: it names what would hold the boot up, and an encrypted root needs no options', async (t) => {
  const obstacles = async (...args) => (await surveyMachine(['/dev'], machine(t, ...args))).obstacles.join();
  const installed = { 'etc/crypttab': 'crypt UUID=x none luks,discard', 'etc/fstab': 'b /dev ext4 defaults' };
  t.regex(await obstacles(installed), /timeout=0 in \/etc\/fstab,crypt needs the option nofail/);
  t.is(await obstacles(installed, { [linkOf('/')]: 'dm-1' }), '');
  t.regex(await obstacles({ 'etc/crypttab': 'crypt UUID=x /key nofail' }), /key file "none"/);
  t.regex(await obstacles({ 'etc/crypttab': 'crypt UUID=x none nofail,header=/h' }), /detached header/);
  t.is(await obstacles({ 'etc/fstab': '' }), '/dev is not in /etc/fstab');
  t.is(await whyBootUnusable(machine(t, { 'etc/fstab': 'c /boot ext2 defaults' })), '/boot is not mounted');
});

test('survey: comments, white space and line ends in crypttab change nothing', async (t) => {
  const [random, root] = [prng(1), machine(t)];
  const noise = () => random.pick(['', '\n', ' # old UUID=y none\n', '\t\r\n', '\ufeff']);
  for (let round = 0; round < 20; round++) {
    const line = ['crypt', 'UUID=x', random.pick(['none', '-']), 'nofail'].join(
      random.pick([' ', '\t', ' \t ']),
    );
    writeFileSync(join(root, 'etc/crypttab'), `${noise()}${line}${random.pick(['\n', '\r\n'])}${noise()}`);
    t.deepEqual(await surveyMachine(['/dev'], root), { volumes: [volume], plain: [], obstacles: [] });
  }
});

test('survey: an initramfs that cannot be listed is no error, so that it can be rebuilt', async (t) => {
  t.falsy(await imageHasScript(join(machine(t, { initrd: 'damaged' }), 'initrd')));
});
