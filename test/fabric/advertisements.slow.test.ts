/** What a router advertises in each IPv6 mode. */
import ava from 'ava';
import { lacking, skipIf } from '../skip.ts';
import { advertisementFor, notIsolated } from './box.ts';
import { openLab, subnet } from './lab.ts';

const test = skipIf(ava.serial, notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat'));

test('each mode advertises the name servers that a guest should use, and follows a change', async (t) => {
  const lab = await openLab(['a']);
  t.teardown(() => lab.close());
  const [ipv4, ipv6] = [subnet('10.0.0.0/24'), subnet('fd01::/64')];
  const network = lab.network([ipv4, ipv6]);
  const router = lab.router([network]);
  const guest = await lab.guest('a', network, ['10.0.0.5', 'fd01::5']);
  const advertised = async (ipv6RaMode: string, dnsNameservers: string[]): Promise<string | undefined> => {
    Object.assign(ipv6, { ipv6RaMode, dnsNameservers });
    await lab.sync();
    return /19030000.{8}(.{32})$/.exec(await advertisementFor(guest))?.[1];
  };
  const own = `fd000ec2${'0'.repeat(21)}254`;
  for (const mode of ['dhcpv6-stateful', 'dhcpv6-stateless', 'slaac']) {
    t.is(await advertised(mode, ['fd53::1']), `fd53${'0'.repeat(27)}1`, mode);
    t.is(await advertised(mode, []), mode === 'slaac' ? undefined : own, mode);
  }
  network.subnets.shift();
  for (const port of [guest.port, ...router.interfaces]) port.fixedIps.shift();
  t.is(await advertised('slaac', []), own, 'without IPv4');
});
