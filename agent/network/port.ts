/**
 * The Network service, as Compute uses it. Each change is atomic. Errors have Neutron's status, with Neutron's error
 * type in `details.type` (`NetworkNotFound`, `PortInUse`, `OverQuota`, ...). Every call may throw QUORUM_MISSED.
 */

import type { HostId } from '../../proto/ids.ts';
import type { RbacAction } from '../../proto/rest/network/rbac.ts';
import type { RestoreDraft } from '../flow/restore-draft.ts';
import type {
  FloatingIpRecord,
  NetworkRecord,
  PortRecord,
  RuleRecord,
  SecurityGroupRecord,
  SubnetRecord,
} from './records.ts';

export interface Caller {
  readonly projectId: string;
  readonly isAdmin: boolean;
}

/** An existing port, or a network to create one on. */
export interface NicRequest {
  readonly networkId?: string | undefined;
  readonly portId?: string | undefined;
  readonly fixedIp?: string | undefined;
}

/** A validated request. Plain data, so a saga can store it. */
export interface NicPlan {
  /** For a new port this is a fresh UUID, which the caller may replace with its own. */
  readonly portId: string;
  readonly isNew: boolean;
  readonly networkId: string;
  readonly fixedIp: string | null;
  /** For a new port. Empty: the default group, if the network has port security. */
  readonly securityGroupIds: readonly string[];
  /** Without groups, it does not get the default one either. */
  readonly isClosed?: boolean;
  /** A new port gets port security, whatever the network's default. */
  readonly isSecured?: boolean;
  /** A new port gets it if it is free. It is one that the project has had, never one from a request. */
  readonly macAddress?: string;
}

export interface Binding {
  readonly deviceId: string;
  /** The device owner becomes `compute:ZONE`. */
  readonly zone: string;
  /** Null until the server is placed. */
  readonly hostId: HostId | null;
  readonly dnsName: string;
  /** The device is on a remote hypervisor, where no data plane filters or disables its ports. */
  readonly isOutside?: boolean;
}

export interface PortDetails extends PortRecord {
  readonly status: 'ACTIVE' | 'DOWN';
  readonly network: NetworkRecord;
  /** Those in which it has an address. */
  readonly subnets: readonly SubnetRecord[];
  readonly floatingIps: readonly FloatingIpRecord[];
  readonly securityGroups: readonly SecurityGroupRecord[];
}

interface ServerPorts {
  /**
   * Checks that the caller may use the networks, ports, addresses and security groups (names or ids).
   * `default` is the project's auto-allocated network, else the only network that it owns or that is shared,
   * else a newly auto-allocated one.
   */
  plan(
    caller: Caller,
    nics: readonly NicRequest[] | 'default',
    securityGroups: readonly string[],
  ): Promise<NicPlan[]>;
  /**
   * Creates the port in the caller's project if it is new, and claims and binds it. Idempotent; call it again to
   * change the host or the DNS name. Throws CONFLICT if another device has the port.
   */
  attach(caller: Caller, nic: NicPlan, binding: Binding): Promise<PortDetails>;
  /** Changes the binding of all ports that the device has. Never creates or claims a port. */
  rebind(binding: Binding): Promise<void>;
  /**
   * Lets another host plug the device's ports too, for a live migration. The move ends with `rebind` to another
   * host, or with null as the target.
   */
  prepareMove(deviceId: string, targetHostId: HostId | null): Promise<void>;
  /** Deletes a port that `attach` created and unbinds any other. Does nothing unless the device has the port. */
  release(portId: string, deviceId: string): Promise<void>;
  /** Adds a free address of a subnet to a server's port, or removes an address. */
  changeAddresses(caller: Caller, portId: string, change: { addIn?: string; remove?: string }): Promise<void>;
  get(portId: string): Promise<PortDetails | undefined>;
  /** Oldest first. */
  ofDevice(deviceId: string): Promise<PortDetails[]>;
  /** The ports of all the project's servers, oldest first. Makes no read per port. */
  ofProject(projectId: string): Promise<PortDetails[]>;
  /** This host's share of the ports that servers have. The live hosts together cover all of them. */
  walk(signal?: AbortSignal): AsyncIterable<PortRecord>;
  /** A sealed project's servers may have no NIC but these ports. */
  isSealed(projectId: string): Promise<boolean>;
  /** Which hosts can carry all these networks, and the external networks of their routers. `needsDataPlane`: not in user mode. */
  hostFilter(networkIds: readonly string[], needsDataPlane?: boolean): Promise<(hostId: HostId) => boolean>;
}

export interface SecurityGroupDetails extends SecurityGroupRecord {
  readonly rules: readonly RuleRecord[];
}

interface GroupText {
  readonly name?: string;
  readonly description?: string;
}

interface IngressRule {
  readonly groupId: string;
  readonly protocol: string | null;
  readonly portMin: number | null;
  readonly portMax: number | null;
  /** Also decides the IP version. */
  readonly remoteCidr: string | null;
  readonly remoteGroupId: string | null;
}

interface SecurityGroups {
  /** Those of the caller's project, or of all projects for an admin who asks for them. */
  list(caller: Caller, allProjects?: boolean): Promise<SecurityGroupDetails[]>;
  get(caller: Caller, id: string): Promise<SecurityGroupDetails>;
  create(caller: Caller, text: GroupText): Promise<SecurityGroupDetails>;
  update(caller: Caller, id: string, text: GroupText): Promise<SecurityGroupDetails>;
  delete(caller: Caller, id: string): Promise<void>;
  createRule(caller: Caller, rule: IngressRule): Promise<RuleRecord>;
  deleteRule(caller: Caller, id: string): Promise<void>;
  /** Adds the group to every port of the device. */
  addToDevice(caller: Caller, deviceId: string, nameOrId: string): Promise<void>;
  /** Throws NOT_FOUND if no port of the device has the group. */
  removeFromDevice(caller: Caller, deviceId: string, nameOrId: string): Promise<void>;
}

interface FloatingIps {
  /** Those of the caller's project. */
  list(caller: Caller): Promise<FloatingIpRecord[]>;
  get(caller: Caller, id: string): Promise<FloatingIpRecord>;
  /** `pool` is the name or id of an external network. Without it, the default external network is used. */
  create(caller: Caller, pool?: string): Promise<FloatingIpRecord>;
  delete(caller: Caller, id: string): Promise<void>;
  /** A null port disassociates. */
  associate(caller: Caller, id: string, portId: string | null, fixedIp?: string): Promise<FloatingIpRecord>;
}

/** As one project sees it: `isExternal` is set only if the project may use it as that. */
export interface OfferedNetwork extends NetworkRecord {
  /** What it has as the owner or from an admin. Only this may be chosen on its behalf. */
  readonly trusted: readonly RbacAction[];
}

/** The ports of a cloud that has not been restored yet, as placement asks for them. */
export interface DraftPorts extends Pick<Network['ports'], 'hostFilter'> {
  networkIdsOf(serverId: string): string[];
}

export interface Network {
  /** For a draft whose records were repaired, on this cluster's hosts. */
  draftPorts(draft: RestoreDraft): DraftPorts;
  readonly ports: ServerPorts;
  readonly securityGroups: SecurityGroups;
  readonly floatingIps: FloatingIps;
  /** The networks that the caller can see. The external ones are Nova's floating IP pools. */
  networks(caller: Caller): Promise<OfferedNetwork[]>;
}
