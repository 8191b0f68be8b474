import ava from 'ava';
import { probeGuest } from '../../agent/fabric/guest-services/probe.ts';
import { serviceAddress } from '../../agent/fabric/port.ts';
import { lacking, skipIf } from '../skip.ts';
import { notIsolated, openBox } from './box.ts';

const test = skipIf(ava, notIsolated() || lacking('iputils-arping'));

/** A services namespace, and the port of a guest that is connected to it. */
const openNetwork = async (t) => {
  const [services, guest] = await Promise.all([openBox(), openBox()]);
  for (const box of [services, guest]) t.teardown(box.close);
  await services.sh(`ip link add sv0 up type veth peer name eth0 netns ${guest.pid}
    ip address add ${serviceAddress}/32 dev sv0; ip route add default dev sv0`);
  await guest.sh(
    'ip link set eth0 up; ip address add 10.0.0.11/24 dev eth0; ip route add default via 10.0.0.1',
  );
  return { services, guest, port: { fixedIps: [{ address: 'fd00::11' }, { address: '10.0.0.11' }] } };
};

test('probe: a guest answers ARP only while it has its address', async (t) => {
  const { services, guest, port } = await openNetwork(t);
  t.true(await probeGuest(services, port, 'arp'));
  await guest.sh('ip address flush dev eth0');
  t.false(await probeGuest(services, port, 'arp'));
});

test('probe: a host whose arping fails does not call the guest silent', async (t) => {
  const { services, port } = await openNetwork(t);
  await services.sh('ip link set sv0 down');
  await t.throwsAsync(probeGuest(services, port, 'arp'), { message: /arping/ });
});
