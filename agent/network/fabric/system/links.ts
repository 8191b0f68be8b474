/** Makes the links of a namespace match a plan. A link's alias records its definition. */
import type { Link, LinkDefinition } from '../plan/namespace-plan.ts';
import { inside, type Namespace, run, runBatch } from './command.ts';

/** From `ip -json -details link` and `address`. */
export interface KernelLink {
  readonly ifname: string;
  readonly ifindex: number;
  readonly ifalias?: string;
  readonly flags: readonly string[];
  readonly mtu: number;
  readonly address?: string;
  readonly master?: string;
  readonly linkinfo?: { readonly info_kind?: string };
  readonly addr_info?: readonly {
    readonly local: string;
    readonly prefixlen: number;
    readonly scope: string;
  }[];
}

export interface LinkContext {
  /** Starts the names of this host's links in the machine's own namespace. */
  readonly hostPrefix: string;
  readonly namespaces: ReadonlyMap<string, Namespace>;
}

export const readLinks = async (namespace: Namespace): Promise<KernelLink[]> =>
  JSON.parse(await run(inside(namespace, ['ip', '-json', 'link'])));

/** The commands that create a link, inside its namespace or from the host's. */
const creation = (
  { name, mtu }: Link,
  definition: LinkDefinition,
  namespace: Namespace,
  context: LinkContext,
): { readonly inner?: string; readonly outer?: readonly string[] } => {
  const add = `link add name ${name}`;
  const addFromHost = `${add} netns ${namespace.pid}`;
  switch (definition.kind) {
    case 'bridge':
      return { inner: `${add} type bridge mcast_snooping 0 forward_delay 0` };
    case 'tap':
      return { inner: `tuntap add dev ${name} mode tap user ${definition.uid}` };
    case 'vlan':
      return { inner: `${add} link ${definition.parent} type vlan id ${definition.vlanId}` };
    case 'veth': {
      const { pid } = context.namespaces.get(definition.peerNamespace ?? '') ?? namespace;
      return { inner: `${add} type veth peer name ${definition.peerName} netns ${pid}` };
    }
    case 'vxlan': {
      // Its UDP socket stays in the namespace that creates it.
      const { vni, address, port } = definition;
      return { outer: [`${addFromHost} type vxlan id ${vni} local ${address} dstport ${port} nolearning`] };
    }
    case 'uplink': {
      const { hostInterface, isBridge } = definition;
      const hostEnd = `${context.hostPrefix}${name}`;
      const outer = isBridge
        ? [
            `link add name ${hostEnd} mtu ${mtu} type veth peer name ${name} netns ${namespace.pid}`,
            `link set dev ${hostEnd} master ${hostInterface} up`,
          ]
        : [
            `link set dev ${hostInterface} up`,
            `${addFromHost} link ${hostInterface} type macvlan mode passthru`,
          ];
      return { outer };
    }
  }
};

/** A veth pair is replaced when the namespace of its other end is. */
const aliasOf = (definition: LinkDefinition, context: LinkContext): string => {
  const peer =
    definition.kind === 'veth' ? context.namespaces.get(definition.peerNamespace ?? '') : undefined;
  return ['shoal', ...Object.values(definition), ...(peer ? [peer.inode] : [])].join(',');
};

const settings = (link: Link, found: KernelLink | undefined): string[] =>
  [
    link.mtu !== found?.mtu && `mtu ${link.mtu}`,
    link.macAddress && link.macAddress !== found?.address && `address ${link.macAddress}`,
    link.master !== found?.master && (link.master ? `master ${link.master}` : 'nomaster'),
    !link.isDown !== Boolean(found?.flags.includes('UP')) && (link.isDown ? 'down' : 'up'),
  ].flatMap((setting) => (setting ? `link set dev ${link.name} ${setting}` : []));

/** Resolves with what failed, and with the namespaces that got a new end of a veth pair. */
export const applyLinks = async (
  namespace: Namespace,
  links: readonly Link[],
  context: LinkContext,
): Promise<{ readonly failures: string[]; readonly rewired: string[] }> => {
  const ip = inside(namespace, ['ip']);
  const aliases = new Map(
    links.map(({ name, definition }) => [name, definition && aliasOf(definition, context)]),
  );
  let found = await readLinks(namespace);
  const stale = found.filter(({ ifname, ifalias }) => ifname !== 'lo' && ifalias !== aliases.get(ifname));
  if (stale.length > 0) {
    // Deleting a link also deletes those that depend on it, so a line may fail.
    await runBatch(
      ip,
      stale.map(({ ifname }) => `link delete dev ${ifname}`),
    );
    found = await readLinks(namespace);
  }
  const byName = new Map(found.map((link) => [link.ifname, link]));
  const outer: string[] = [];
  const inner: string[] = [];
  const rewired: string[] = [];
  for (const link of links) {
    const { name, definition } = link;
    if (definition && !byName.has(name)) {
      const commands = creation(link, definition, namespace, context);
      outer.push(...(commands.outer ?? []));
      inner.push(
        ...(commands.inner ? [commands.inner] : []),
        `link set dev ${name} alias ${aliases.get(name)}`,
      );
      if (definition.kind === 'veth' && definition.peerNamespace) rewired.push(definition.peerNamespace);
    }
    inner.push(...settings(link, byName.get(name)));
  }
  return { failures: [...(await runBatch(['ip'], outer)), ...(await runBatch(ip, inner))], rewired };
};
