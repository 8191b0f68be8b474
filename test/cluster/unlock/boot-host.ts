/**
 * This process's namespace is a running host with three cards, and a peer is behind the second. For the boot, the cards move to an
 * empty namespace and get other names. Whatever the replay has accepted must carry a ping there.
 */
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { networkFiles, readNetwork } from '../../../agent/cluster/unlock/system/boot-network.ts';
import { bootScript } from '../../../agent/cluster/unlock/system/clevis.ts';
import { planEarlyNetwork } from '../../../agent/cluster/unlock/system/early-network.ts';
import { openBox, sh } from '../../fabric/box.ts';

export const [own, peer] = ['192.0.2.1', '192.0.2.2'];
const ip = (lines) => lines.replace(/^ *(?! |bridge )/gm, 'ip ');

/** `farLayout` replaces the peer's side. */
export const openHost = async (t, layout, wayBack = 'dev port1', farLayout?: string) => {
  const [far, early] = [await openBox(), await openBox()];
  const folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-boot-'));
  t.teardown(async () => {
    await sh(`ip address flush dev lo scope global; ip rule delete lookup 7 || true
      for name in br0 bond0 eth0 eth1 eth2 tunnel; do ip link delete $name || true; done`);
    await Promise.all([far.close(), early.close()]);
    folder.remove();
  });
  for (const at of [0, 1, 2])
    await sh(`ip link add eth${at} up type veth peer name port${at} netns ${far.pid}`);
  await far.sh('echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore');
  await far.sh(
    ip(
      farLayout ??
        `link set port1 address 02:00:00:00:00:02 up
      link set port2 up
      address add 203.0.113.2/32 dev port2
      address add ${peer}/32 dev port1
      address add 198.51.100.2/24 dev port1
      address add fe80::2/64 dev port1 nodad
      route add ${own} ${wayBack}`,
    ),
  );
  await sh(ip(layout));
  await sh(`ping -c1 -w20 ${peer} || true`);
  const facts = await readNetwork([peer]);
  // A real card has no kind.
  const links = facts.links.map((link) =>
    /^eth/.test(link.ifname) ? { ...link, linkinfo: { ...link.linkinfo, info_kind: undefined } } : link,
  );
  const plan = planEarlyNetwork({ ...facts, links }, own);
  for (const [name, text] of Object.entries(networkFiles(plan))) writeFileSync(join(folder.path, name), text);
  const move = (at, name) =>
    sh(`ip link set eth${at} down; ip link set eth${at} netns ${early.pid} name ${name}`);
  const boot = () => early.sh(`bash ${bootScript} network ${folder.path} || true`);
  const leave = () => early.sh(`ip -batch ${folder.path}/network-undo; ip -o -4 address; ip -o link show up`);
  return { plan, folder, early, move, boot, leave };
};
