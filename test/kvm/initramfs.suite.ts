/** A host with an encrypted root boots Debian's initramfs, serves Tang while it is locked, and is unlocked by one of its two peers. */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import test from 'ava';
import { readBinding } from '../../agent/cluster/unlock/binding.ts';
import { turnOn } from '../../agent/cluster/unlock/own-volumes.ts';
import { networkFiles, replayNetwork } from '../../agent/cluster/unlock/system/boot-network.ts';
import { bootScript, systemClevis } from '../../agent/cluster/unlock/system/clevis.ts';
import { planEarlyNetwork } from '../../agent/cluster/unlock/system/early-network.ts';
import { initramfsFiles } from '../../agent/cluster/unlock/system/initramfs.ts';
import { cheapLuks, formatVolume, realMachine, sh } from '../cluster/unlock/real-machine.ts';
import { openRig } from '../cluster/unlock/rig.ts';
import { passphrase } from '../fake/unlock.ts';

const work = '/tmp/unlock';
const init = `#!/bin/busybox sh
echo "ROOT $(busybox cat /sys/block/dm-0/dm/uuid), left: [$(busybox pidof socat bash; busybox ip -o -4 address)]"
exec busybox sleep 999`;

const mac = '52:54:00:12:34:56';
const made = (ifname, kind, data, fields) => ({
  ifname,
  address: '02:00:00:00:00:01',
  linkinfo: { info_kind: kind, info_data: data },
  ...fields,
});
const having = (local) => ({ addr_info: [{ family: 'inet', local, prefixlen: 24 }] });
const bond = { mode: 'active-backup', primary: 'lan0', arp_interval: 1000, arp_ip_target: ['192.0.2.2'] };

/** A bridge on a bond, whose card has another name at boot. A further host is on a VLAN. */
const network = {
  links: [
    made('br0', 'bridge', {}, having('192.0.2.1')),
    made('tap0', 'tun', {}, { master: 'br0' }),
    made('bond0', 'bond', bond, { master: 'br0' }),
    made('v7', 'vlan', { protocol: '802.1ad', id: 7 }, { link: 'br0', mtu: 1400, ...having('198.51.100.1') }),
    { ifname: 'lan0', link_type: 'ether', address: mac, master: 'bond0' },
  ],
  lookups: new Map([
    ['192.0.2.2', { source: '192.0.2.1', route: { dev: 'br0' } }],
    ['198.51.100.2', { source: '198.51.100.1', route: { dev: 'v7' } }],
  ]),
  unusable: new Set(),
  vlans: [],
  routes: [],
  neighbors: [],
  forwarding: [],
};

test.serial('initramfs: two of three hosts unlock each other after a loss of power', async (t) => {
  t.timeout(1_800_000);
  const uuid = sh(
    `mkdir -p ${work}/root/{bin,sbin,dev,proc,sys,run}; cd ${work}
    ip tuntap add lan mode tap; ip link set lan up; for n in 2 3 1; do ip address add 192.0.2.$n/24 dev lan; done
    cp /bin/busybox root/bin; echo "$0" >root/sbin/init; chmod +x root/sbin/init
    mke2fs -q -t ext4 -d root root.raw 8M >/dev/null; truncate -s 16M root.raw
    cryptsetup reencrypt --encrypt ${cheapLuks} --reduce-device-size 8M root.raw >/dev/null; cryptsetup luksUUID root.raw`,
    init,
  );
  const rig = openRig(3, realMachine(t, work, 9699));
  const [a, b] = rig.hosts;
  for (const [at, host] of rig.hosts.entries()) rig.start(host, `192.0.2.${at + 1}`);
  a.volumes = [{ name: 'root', uuid, device: `${work}/root.raw` }];
  b.volumes = [formatVolume(`${work}/b.raw`)];
  for (const { parts } of [a, b]) await turnOn(parts, passphrase);
  for (const { parts } of rig.hosts) await parts.system.stopTang();

  const { bootFolder } = a.parts;
  const plan = planEarlyNetwork(network, '192.0.2.1');
  t.deepEqual(await replayNetwork(plan), new Map());
  for (const [name, text] of Object.entries(networkFiles(plan))) writeFileSync(`${bootFolder}/${name}`, text);
  writeFileSync(`${bootFolder}/tang.env`, 'LISTEN=9699,bind=192.0.2.1\n');
  for (const [path, text] of Object.entries(initramfsFiles)) writeFileSync(path, text, { mode: 0o755 });
  sh(`cd ${work}; ip address delete 192.0.2.1/24 dev lan; ip address delete 192.0.2.3/24 dev lan
    install -D ${bootScript} /etc/shoal/unlock.sh
    version=$(ls /usr/lib/modules); cp /boot/vmlinuz-$version kernel; cp /boot/config-$version ${bootFolder}/..
    mke2fs -q -t ext4 -d ${bootFolder}/.. boot.raw 8M
    loop=$(losetup -f --show root.raw); trap 'losetup -d $loop; umount /boot' EXIT; mount -o loop,ro boot.raw /boot
    echo 'root UUID=${uuid} none luks,initramfs' >/etc/crypttab
    printf '%s\\n' MODULES=list COMPRESSLEVEL=1 RESUME=none FSTYPE=ext4 >/etc/initramfs-tools/conf.d/small
    printf '%s\\n' virtio_pci virtio_blk virtio_net >/etc/initramfs-tools/modules
    mkinitramfs -o initrd $version`);

  const options = `-accel ${sh('grep -qwE "svm|vmx" /proc/cpuinfo && echo kvm || echo tcg')} -m 512 -nodefaults -display none -no-reboot
    -serial stdio -kernel kernel -initrd initrd -device virtio-rng-pci -nic tap,ifname=lan,script=no,downscript=no,model=virtio-net-pci,mac=${mac}
    -drive file=root.raw,format=raw,if=virtio -drive file=boot.raw,format=raw,if=virtio -append`;
  const kernelOptions =
    'root=/dev/mapper/root console=ttyS0 quiet panic=-1 net.ifnames=0 cryptomgr.notests mitigations=off no_timer_check';
  const qemu = spawn('qemu-system-x86_64', [...options.split(/\s+/), kernelOptions], {
    cwd: work,
    stdio: ['pipe', 'pipe', 'inherit'],
    timeout: 240_000,
  });
  t.teardown(() => qemu.kill('SIGKILL'));
  const output = qemu.stdout[Symbol.asyncIterator]();
  let screen = '';
  const shows = async (pattern: RegExp) => {
    while (!pattern.test(screen)) {
      const { value, done } = await output.next();
      if (done) throw new Error(`The console has not shown ${pattern}`);
      process.stderr.write(value);
      screen += value;
    }
  };

  await shows(/is locked\. Waiting for the other hosts/);
  const { sealed } = await readBinding(b.parts);
  let secret: string | undefined;
  for (let tries = 0; !secret && tries < 8; tries++) secret = await systemClevis.unseal(sealed);
  t.truthy(secret, 'the locked host unlocks its peer');
  await shows(/http:\/\/192\.0\.2\.2:9699: curl/);
  t.notRegex(screen, /shoal: (ip|no network card)/);
  await b.parts.system.startTang('192.0.2.2');
  await shows(/ROOT .*\]/s);
  t.regex(screen, /the other hosts have unlocked.*ROOT CRYPT-LUKS2-\w+-root, left: \[\]/s);
});
