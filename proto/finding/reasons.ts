/**
 * The conditions under general codes, such as `*_PROBLEM`. A finding names one in `reason`, and takes its next step. Its `code` and
 * severity stay the general ones, which programs, older agents and stored alerts go by. A condition that fits none of
 * these codes gets one of its own in `codes/`.
 */
import { type FindingCode, runDoctor, upgradeHost } from './codes.ts';

const under = (code: FindingCode) => (meaning: string, nextStep: string) => ({ code, meaning, nextStep });
const storageNetwork = under('STORAGE_NETWORK_PROBLEM');
const settings = under('SETTINGS_PROBLEM');
const certificate = under('CERTIFICATE_PROBLEM');
const keys = under('KEYS_PROBLEM');
const volume = under('VOLUME_PROBLEM');
const network = under('NETWORK_PROBLEM');
const hypervisor = under('HYPERVISOR_PROBLEM');

const restart = 'restart the agent with "systemctl restart shoal".';
const checkDataDirectory =
  'Check that the data directory of the host is writable and has space. It keeps trying.';
const replaceCertificate =
  'Replace the certificate and its key on the host. The agent reloads them by itself.';
const startHostsAndFree = 'Start the hosts that are down, and check that the cluster has free space.';

export const reasonTable = {
  HOST_REMOVED: under('QUORUM_LOST')(
    'The host that answers was removed, and the others refuse it. The cluster itself may be well',
    'Run "shoal health" on another host. Stop the agent on this one, and remove no host from here.',
  ),
  CHUNK_DISKS_LOST: under('QUORUM_LOST')(
    'Too few hosts have a chunk directory that works, so uploads and writes to disks fail',
    'Repair the disks that DISK_FAILED names, or add others, and start the hosts that are down. Remove no host: it may have the last copies.',
  ),
  METADATA_LOST: under('QUORUM_LOST')(
    'Several hosts lost their metadata, and too few others are intact to copy it from',
    'If this lasts for minutes, remove one of those hosts by force, and another if that is not enough. Then join them again. What only they had is lost.',
  ),
  NO_CHUNK_DISK: under('CHUNKS_TO_COPY')(
    'All chunk directories of a host have failed, so it can copy nothing',
    'Repair a disk that DISK_FAILED names, or add one with "shoal host disk add". Change no other host until then.',
  ),
  CHUNKS_NOT_FOUND: under('CHUNKS_TO_COPY')(
    'No host that answers has a good copy of some of the chunks',
    'Start the hosts that are down, and mount failed disks again. If "shoal repair status" still counts chunks under NONE FOUND, restore or delete what fails to read.',
  ),
  DISK_DRAIN_STUCK: under('CAPACITY_EXCEEDED')(
    'The data of a disk that is being drained has nowhere to go',
    'Add a disk with "shoal host disk add", and the drain goes on. To cancel the drain, add the draining disk again.',
  ),
  STARTS_FAILING: under('HOST_SICK')(
    'A host cannot start servers. Those that run go on, and the others start on other hosts',
    'Repair the cause that the finding names, and see "shoal doctor" on the host. It takes servers again by itself.',
  ),
  PERMITS_UNWRITABLE: under('SERVERS_FROZEN')(
    'A host cannot write the permits of its servers, and has frozen them',
    'Repair the cause that HOST_SICK names, such as a broken nft or a full /run (/dev/shm without root). The servers resume by themselves.',
  ),
  METADATA_UNWRITABLE: under('HOST_SICK')(
    'A host cannot write its metadata, so it counts for no quorum',
    "Read the kernel's log on the host. Repair its file system and reboot it, or replace its disk.",
  ),

  STORAGE_ADDRESS_UNUSABLE: storageNetwork(
    'A host cannot listen on its storage address',
    `Give the machine that address and free the port. If storageAddress in config.json is wrong, correct it and ${restart}`,
  ),
  STORAGE_NETWORK_DOWN: storageNetwork(
    'A host reaches no storage address of the others',
    'Check the cable, the routes and the firewall of its storage interface. Traffic returns by itself.',
  ),
  STORAGE_ADDRESS_UNREACHABLE: storageNetwork(
    'The storage address of a host does not answer',
    'Run "shoal doctor" on both hosts, and repair the storage network or its firewall. Traffic returns by itself.',
  ),

  SETTING_IGNORED: settings(
    'The config.json of a host has a key that is unknown or repeated, or a name that is taken',
    `Correct the file, test it with "shoal config check" on the host, and ${restart}`,
  ),
  SETTING_UNSUPPORTED: settings('The release of a host cannot use a cluster-wide setting', upgradeHost),
  SETTING_NEEDS_RESTART: settings(
    'A changed setting is not in effect on a host',
    `On one host at a time, ${restart} Servers keep running.`,
  ),
  DISK_CLASS_PATH_UNUSED: settings(
    'The setting diskClasses names a path where the host stores nothing',
    `Correct or remove the path in the config.json of the host, and ${restart}`,
  ),

  CERTIFICATE_NOT_RENEWED: certificate(
    "A host cannot issue or store its certificate from the cluster's CA, or update a copy of the CA",
    'Check that the data directory, and any file that the finding names, is writable and has space. The host keeps trying.',
  ),
  CERTIFICATE_NOT_ISSUED: certificate(
    'The ACME server has not issued or renewed the certificate',
    'Check that the hosts reach acme.directory, and that port 80 of each name leads to them. They keep trying.',
  ),
  CERTIFICATE_NOT_LOADED: certificate(
    'A host cannot load tls.certificateFile or tls.keyFile',
    'Put the certificate and its unencrypted key at those paths on the host, in PEM. The agent reloads them by itself.',
  ),
  CERTIFICATE_EXPIRING: certificate(
    'The certificate in tls.certificateFile expires soon',
    replaceCertificate,
  ),
  CERTIFICATE_EXPIRED: certificate('The certificate in tls.certificateFile has expired', replaceCertificate),

  KEYS_NOT_FETCHED: keys(
    'A host cannot get the rotated keys from the others',
    'Start the hosts that are down, and check with "shoal doctor" that this host reaches them. It keeps trying.',
  ),
  KEYS_DIFFER: keys(
    'A host has another cluster key than the hosts that answer, and too few answer to tell which is right',
    'Stop the host that cannot read encrypted data, and copy cluster.json to it from another host.',
  ),
  KEYS_NOT_STORED: keys('A host cannot store the rotated keys', checkDataDirectory),
  KEYS_NOT_APPLIED: keys(
    'A service of a host cannot change to the rotated keys',
    'Read the cause with "shoal logs --level warn" on the host, and see its other findings. It keeps trying.',
  ),

  VOLUME_STALLED: volume(
    'The writes to a replicated disk wait for other hosts',
    'Start the hosts that are down, and check their network. The disk goes on by itself.',
  ),
  VOLUME_OUT_OF_SPACE: volume(
    'A replicated disk is paused, because its data cannot be stored',
    'Add storage or delete data. The disk resumes by itself.',
  ),
  VOLUME_LOG_STUCK: volume(
    'The last writes to a detached disk cannot be moved out of its log',
    startHostsAndFree,
  ),
  VOLUME_MAP_DAMAGED: volume(
    'The block map of a disk cannot be read',
    'Start the hosts that are down, and run "shoal repair run". If this lasts, restore the volume or server from a backup.',
  ),
  DISK_PROCESS_DYING: volume(
    'A disk process keeps dying',
    'Read why with "shoal logs --level warn" on the host, and check that it has free memory.',
  ),
  DISK_PROCESS_SILENT: volume(
    'A disk process does not answer',
    'Check the load of the host, and look for a failing disk with "journalctl -k".',
  ),
  LOG_DIRECTORY_UNUSED: volume(
    'The logs of disks are not where diskLogDirectory says',
    'Mount the drive, make room on it, or correct diskLogDirectory in config.json. Then restart the agent.',
  ),
  DISK_PORT_UNUSABLE: volume(
    'A disk process cannot listen on its port',
    'Find what holds the port with "ss -ltnp" on the host, and stop it. If it is above 65535, lower port in config.json.',
  ),
  DISK_LINK_RELAYED: volume(
    'Disks reach another host only through the agents',
    'Open the ports of the disk processes between the hosts. They are 9706-9709/tcp by default.',
  ),

  DATA_PLANE_UNAVAILABLE: network(
    'A host that runs as root or has network.providers gives its servers only user-mode networking',
    `Run the agent as root, install what "shoal doctor" says is missing, and ${restart}`,
  ),
  DATA_PLANE_FAILED: network('A host cannot apply its networks at all', runDoctor),
  DATA_PLANE_UNSAVED: network('A host cannot store the state of its networks', checkDataDirectory),
  SWITCH_FAILED: network('A host cannot configure its virtual switch, or a link of it', runDoctor),
  NAMESPACES_LEFT: network(
    'A host cannot remove network namespaces that it no longer needs',
    'Remove the cause that the finding names. The host keeps trying.',
  ),
  NETWORK_RECORDS_UNREADABLE: network(
    'A host cannot read the records of its networks, and goes by those that it has',
    'Start the hosts that are down, and check with "shoal doctor" that this host reaches them.',
  ),
  HOST_ADDRESS_PENDING: network(
    'A host cannot take or give back its address on an external network, or for load balancers',
    'Start the hosts that are down. If the external network is full, free one of its addresses.',
  ),
  PROVIDER_MISSING: network(
    'Servers on a host need a physical network that its network.providers lacks',
    `Migrate the servers. Or add the network to the config.json of the host, and ${restart}`,
  ),
  PROVIDER_INTERFACE_MISSING: network(
    'An interface in network.providers does not exist',
    `Create the interface. Or correct its name in the config.json of the host, and ${restart}`,
  ),
  PROVIDER_INTERFACE_IN_USE: network(
    'An interface in network.providers has an address of the host',
    'Put the interface and its address in a bridge and name that, or use "shoal network connect-lan" instead.',
  ),
  PROVIDER_FAILED: network(
    'A host cannot connect its virtual switch to a physical network',
    'Check the interface with "ip -details link" on the host, and remove the cause that the finding names.',
  ),
  PROVIDER_MTU_LOW: network(
    'A flat or VLAN network has a larger MTU than its interface',
    'Raise the MTU of the interface, or lower that of the network with "openstack network set --mtu N NETWORK".',
  ),
  LAN_ADDRESS_MISSING: network(
    'Servers on a host need a LAN in which the host has no address',
    'Give the host an address in that LAN, or migrate the servers.',
  ),
  BRIDGE_UNTAGGED_MISSING: network(
    'No port of a provider bridge takes the untagged frames of a flat network',
    'Run "bridge vlan add dev PORT vid ID pvid untagged" for the port that leads outside.',
  ),
  BRIDGE_VLAN_MISSING: network(
    'No port of a provider bridge carries the VLAN of a network',
    'Run "bridge vlan add dev PORT vid ID" for the port that leads outside.',
  ),
  TUNNEL_INTERFACE_MTU_LOW: network(
    'The interface that carries the tunnels has a smaller MTU than network.mtu',
    'Raise the MTU of the interface, or run "shoal config set network.mtu N".',
  ),
  NETWORK_MTU_HIGH: network(
    'The packets of a tenant network do not fit in the tunnels',
    'Run "openstack network set --mtu N NETWORK", or raise both the MTU between the hosts and network.mtu.',
  ),
  OVERLAY_NOT_ENCRYPTED: network(
    'encryptOverlay is on, but a pair of hosts has not made the change yet',
    'Start the agent of the host that the finding names, or remove that host. The change also needs a quorum.',
  ),
  WIREGUARD_FAILED: network(
    "A host cannot run WireGuard, so its guests' traffic to other hosts is dropped",
    'Remove the cause that the finding names. The host keeps trying.',
  ),
  CONNECTION_LIMITS_FAILED: network(
    'A host cannot limit the connections of each port',
    'Run "modprobe nft_connlimit" on the host, or boot a kernel that has this module.',
  ),
  CONNECTION_TABLE_FILLING: network(
    'The table of tracked connections of a host is over 80% full',
    'Raise the sysctls net.netfilter.nf_conntrack_max and nf_conntrack_buckets, or lower network.portConnections.',
  ),
  NEIGHBOUR_TABLE_FULL: network(
    'A neighbour table of a host has overflowed in the last 10 minutes',
    'Raise the sysctls that the finding names, in a file in /etc/sysctl.d, and run "sysctl --system".',
  ),

  HYPERVISOR_UNUSABLE: hypervisor(
    'A hypervisor in the settings of a host cannot run there',
    `Remove the cause that the finding names, or the entry under hypervisors in config.json, and ${restart}`,
  ),
  HYPERVISOR_HOST_FAILING: hypervisor(
    'A remote hypervisor does not answer, or refuses the agent',
    'Check that it is up, and its address, credentials and certificate under hypervisors in config.json. The agent keeps trying.',
  ),
  HYPERVISOR_DRIVER_MISSING: hypervisor(
    'A host has servers of a driver that it no longer has',
    `Install or configure that hypervisor again, check hypervisors.disabled, and ${restart}`,
  ),
  CPU_LIMITS_UNENFORCED: hypervisor(
    'A host runs servers without the CPU limits of their flavors',
    'Run the agent as root, with writable cgroups. Then hard reboot the servers.',
  ),
};

export type FindingReason = keyof typeof reasonTable;
