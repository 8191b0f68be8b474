/** The stored records of the Network service. Addresses and CIDRs are canonical, MAC addresses in lower case. */
import type { RbacAction } from '../../proto/rest/network/rbac.ts';
import type {
  ForwardingSpec,
  PortSpec,
  RuleSpec,
  Segment,
  StaticRoute,
  SubnetSpec,
} from '../fabric/spec/topology.ts';

export interface Resource {
  readonly id: string;
  /** Empty for the ports that the service makes on external networks. */
  readonly projectId: string;
  readonly description: string;
  readonly tags: readonly string[];
  readonly revision: number;
  readonly createdAtMs: number;
  readonly updatedAtMs: number;
}

export interface NetworkRecord extends Resource {
  readonly name: string;
  readonly adminStateUp: boolean;
  /** With all projects. To decide on access, use `model/access.ts` instead of these flags. */
  readonly isShared: boolean;
  readonly isExternal: boolean;
  /** It is external only for its owner and the projects that its RBAC policies name. */
  readonly isRestricted?: boolean;
  /** It has RBAC policies that name a project. */
  readonly hasPolicies?: boolean;
  /** The identity of its RBAC policies for all projects. Without an entry, that is derived from the network. */
  readonly wildcards?: { readonly [Action in RbacAction]?: Pick<Resource, 'id' | 'projectId'> };
  /** Its project is sealed: see `model/seals.ts`. */
  readonly isSealed?: true;
  /** It has the subnets of an external network, and may share a router with that one all the same. */
  readonly isStandIn?: true;
  /** The external network of auto-allocated routers. */
  readonly isDefault: boolean;
  /** The default for new ports. */
  readonly portSecurity: boolean;
  /** On a physical network: a port that asks for neither gets no address and no port security. */
  readonly isUnmanaged?: boolean;
  readonly mtu: number;
  readonly segment: Segment;
  /** Oldest first. */
  readonly subnetIds: readonly string[];
}

/** Its project is the one that made it. The API shows no description, tags, revision or times. */
export interface RbacPolicyRecord extends Resource {
  readonly networkId: string;
  readonly action: RbacAction;
  /** A project's id. A policy for `*` is not stored: see `model/wildcard-policies.ts`. */
  readonly target: string;
  /** An administrator chose the target. */
  readonly isByAdmin: boolean;
}

/** Both ends are included. */
export interface AllocationPool {
  readonly start: string;
  readonly end: string;
}

export interface SubnetRecord extends Resource, SubnetSpec {
  readonly name: string;
  readonly networkId: string;
  readonly allocationPools: readonly AllocationPool[];
  readonly subnetPoolId: string | null;
}

export interface SubnetPoolRecord extends Resource {
  readonly name: string;
  readonly ipVersion: 4 | 6;
  readonly prefixes: readonly string[];
  readonly minPrefixLength: number;
  readonly defaultPrefixLength: number;
  readonly maxPrefixLength: number;
  /** What one project may take: addresses for IPv4, /64 networks for IPv6. */
  readonly defaultQuota: number | null;
  readonly isShared: boolean;
  readonly isDefault: boolean;
}

export interface PortRecord extends Resource, PortSpec {
  readonly name: string;
  readonly deviceOwner: string;
  readonly isPlugged: boolean;
  readonly addressPairs: readonly (PortSpec['addressPairs'][number] & {
    /** `address` as the user gave it, if that has host bits. */
    readonly givenCidr?: string;
  })[];
  /** `binding:profile`, which is only stored. As JSON, so that any key and number comes back as it was sent. */
  readonly profile?: string;
  /** A `binding:host_id` that names no host of the cluster. It counts only while `hostId` is null. */
  readonly unknownHost?: string;
  /** As in its binding. */
  readonly isOutside?: boolean;
  /** The load balancer whose VIP it holds. */
  readonly balancerId?: string | null;
  /** Compute created it for its server, so releasing it deletes it. */
  readonly deleteOnRelease: boolean;
}

export interface RouterRecord extends Resource {
  readonly name: string;
  readonly adminStateUp: boolean;
  readonly routes: readonly StaticRoute[];
  readonly gateway: {
    readonly networkId: string;
    readonly portId: string;
    readonly enableSnat: boolean;
  } | null;
}

export interface ForwardingRecord extends ForwardingSpec {
  readonly id: string;
  readonly description: string;
  /** An administrator may forward across projects. */
  readonly portProjectId: string;
}

export interface FloatingIpRecord extends Resource {
  readonly networkId: string;
  readonly address: string;
  /** The port that holds the address on the external network. */
  readonly externalPortId: string;
  readonly association: {
    readonly portId: string;
    /** An administrator may associate across projects. */
    readonly portProjectId: string;
    readonly fixedAddress: string;
    readonly routerId: string;
  } | null;
  /** Only without an association, and never without rules. From format level 8 on. */
  readonly forwarding?: { readonly routerId: string; readonly rules: readonly ForwardingRecord[] } | null;
}

export interface SecurityGroupRecord extends Resource {
  readonly name: string;
}

export interface RuleRecord extends Resource, RuleSpec {
  readonly groupId: string;
  /** The protocol as the user gave it: `tcp` or `6`. */
  readonly protocolName: string | null;
  /** `remoteCidr` as the user gave it, if that has host bits: `10.2.3.124/24`. */
  readonly givenCidr?: string;
}
