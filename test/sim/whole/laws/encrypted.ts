/** The law Encrypted, read from the plans that the hosts' kernels have. */
import { isDeepStrictEqual } from 'node:util';
import { minuteMs, secondMs } from '../../../../proto/units.ts';
import { check } from '../cloud.ts';

const namespacesOf = ({ node }) => node.shared.get('kernel')?.plan?.namespaces ?? [];
export const wireguardOf = (box) => namespacesOf(box).find(({ wireguard }) => wireguard)?.wireguard;
const hasPlainLink = (box) =>
  namespacesOf(box).some(({ links }) =>
    links.some(({ definition }) => definition?.kind === 'vxlan' && !definition.socketNamespace),
  );

/** After each plan, on any host. */
export const checkNoFallback = (box) =>
  check(
    !box.cloud.overlay?.isEverywhere || !hasPlainLink(box),
    'Encrypted',
    `${box.name} has fallen back to plain VXLAN`,
  );

const plainFindings = ({ findings }) => findings.filter((text) => text.includes('plain VXLAN'));

/** With the setting on, health names what still sends in the clear, whichever agents are down or have restarted. */
export const checkPlainNamed = (cloud, asked) =>
  cloud.until(
    'a finding about plain VXLAN',
    async (saw) => {
      const health = await cloud.site.health(asked);
      saw(health?.findings);
      return !cloud.site.boxes.some(hasPlainLink) || (health && plainFindings(health).length > 0);
    },
    { law: 'Encrypted', withinMs: minuteMs },
  );

/** Whether that kernel takes plain VXLAN from the other host. */
export const hasPlainPath = (box, { address }) =>
  new RegExp(`saddr [^\\n]*\\b${address}\\b`).test(box.node.shared.get('kernel').plan.tunnelFilter);

/** Health names a direction that closes later, whether or not the two share a network, and blames no other port. */
export const checkClosedNamed = async (cloud, from, to) => {
  const { site } = cloud;
  Object.assign(to, { obstacle: 'firewall', blockedSender: from });
  const look = async (saw) => {
    const said = (await site.health())?.findings.filter((text) => text.includes('WireGuard')) ?? [];
    saw(said);
    check(
      said.every((text) => text.includes(from.name) && text.endsWith(`/udp of ${to.name}`)),
      'Encrypted',
      `${to.name} drops the packets of ${from.name}, and health says ${said}`,
    );
    return said.length > 0;
  };
  const withinMs = (30 + 10 * site.boxes.length) * secondMs;
  await cloud.until(`a finding about the port of ${to.name}`, look, { law: 'Encrypted', withinMs });
  Object.assign(to, { obstacle: undefined, blockedSender: undefined });
  await cloud.until('the end of that finding', async (saw) => !(await look(saw)), { law: 'Encrypted' });
};

const faultOf = (box, { boxes }, isOn) => {
  const own = wireguardOf(box);
  if (!isOn) return own && 'still runs WireGuard';
  if (hasPlainLink(box)) return 'has a plain link';
  const others = boxes.filter((other) => other !== box);
  const keys = new Map(own?.peers.map(({ endpoint, publicKey }) => [endpoint.split(':')[0], publicKey]));
  if (!isDeepStrictEqual(new Set(keys.keys()), new Set(others.map(({ address }) => address))))
    return `has the peers ${[...keys.keys()]}`;
  const stale = others.find(
    (other) => wireguardOf(other) && wireguardOf(other).publicKey !== keys.get(other.address),
  );
  return stale && `has an old key of ${stale.name}`;
};

/** The hosts come to follow the setting, with the present keys of just the hosts on the roster. Resolves with the setting. */
export const checkOverlay = async (cloud) => {
  const { site, overlay } = cloud;
  const look = async (saw) => {
    const asked = site.boxes.map((box) =>
      site.operate('GET', '/settings/encryptOverlay', undefined, { box }),
    );
    const values = (await Promise.all(asked)).map(({ json }) => json?.setting?.value);
    const [isOn] = values;
    const faults = site.boxes.flatMap((box) => {
      const fault = namespacesOf(box).length > 0 && faultOf(box, site, isOn);
      return fault ? `${box.name} ${fault}` : [];
    });
    const health = await site.health();
    faults.push(...(health ? plainFindings(health) : ['no health']));
    saw([values, faults]);
    return isOn !== undefined && values.every((value) => value === isOn) && faults.length === 0 && { isOn };
  };
  const { isOn } = await cloud.until('the change of all tunnels', look, {
    law: 'Encrypted',
    withinMs: 6 * minuteMs,
  });
  overlay.isEverywhere = isOn && !overlay.mayTurnOff;
  return isOn;
};
