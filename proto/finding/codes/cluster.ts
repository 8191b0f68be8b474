/** The findings of the layout, the hosts, their links and their settings. */
import { breakage, critical, endsByItself, info, runDoctor, upgradeHost, warning } from '../kind.ts';

const startHosts = 'Start the hosts that are down. If they are lost for good, remove them by force.';
const startHost =
  'Start the host. If it is lost, remove it. The others then restore its replicas, if there are enough of them.';
const checkLoad = 'Wait a moment. If this lasts, check the load and the network of the host.';

export const clusterCodes = {
  QUORUM_LOST: critical('Some data has too few replicas that answer', startHosts),
  LAYOUT_MISSING: critical(
    'The host that answers has no layout yet',
    'If this lasts, check that it can reach the other hosts.',
  ),
  LAYOUT_VOTERS_LOST: warning(
    'Too few hosts are left to agree on a new layout',
    'If hosts are down, start them. Remove by force those that are lost for good, or cannot recover their votes.',
  ),
  ROSTER_VOTERS_LOST: warning('Too few hosts are left to agree that a host joins or is removed', startHosts),
  LAYOUT_PAUSED: warning(
    'An operator has paused the layout',
    'Resume the layout when you have finished changing hosts.',
  ),
  LAYOUT_BEHIND: info('Two hosts are at different layout versions', endsByItself),
  REBALANCING: info('Data is moving to a new layout', endsByItself),
  REBALANCING_STALLED: warning(
    'Rebalancing has waited for a host for 15 minutes, or needs hosts that are down',
    'Start the host that the others are waiting for. "shoal layout show" has the progress of each.',
  ),
  PARTITIONS_GROWING: info('The number of partitions is growing', endsByItself),
  REPLICAS_LOW: warning(
    'Data has fewer replicas than the hosts allow',
    'See what the next layout is waiting for with "shoal layout plan".',
  ),
  SINGLE_POINT_OF_FAILURE: warning(
    'The cluster has three hosts or more, but the failure of one would leave data without a quorum',
    'Give three hosts storage, and keep three replicas or more with "shoal layout replicas".',
  ),
  ZONE_NEEDED_FOR_QUORUM: info(
    'The cluster has two zones, and the loss of one would leave data without a quorum. This is advice, and health stays green',
    'To survive the loss of a zone, put hosts with storage into three zones or more.',
  ),
  ZONE_HELD: warning(
    'A whole zone is down, and stays in the layout because replacing its replicas would fill other hosts or double their data',
    'Start its hosts. If they are lost, add hosts or make room, and then remove each with "shoal host remove".',
  ),
  ZONE_AT_RISK: warning(
    'The cluster has three zones or more, but the loss of one would leave data without a quorum, or lose it',
    'Put hosts with storage into three zones, and keep 3, 5 or 7 replicas. An erasure code needs so many zones that none has more fragments than the code has parity. A host without --zone is a zone of its own.',
  ),
  VOTERS_NOT_SPREAD: warning(
    'The loss of one host, or of one of three zones, would leave too few voters on the layout or the roster',
    'The votes move by themselves once all hosts are up and upgraded.',
  ),
  ZONE_NO_ROOM: warning(
    'The cluster has three zones or more, and the servers of one would not fit on the others',
    'Add a host to another zone, delete or shrink servers, or set shoal:failover=false on those that may stay down. Stopped servers count too.',
  ),
  ZONE_ROOM_UNKNOWN: info(
    'A host has not reported its servers, so health cannot tell whether those of a zone would fit on the others',
    checkLoad,
  ),
  ZONE_NEEDED_TO_UNLOCK: info(
    'Without one zone, an encrypted host in another has too few peers to unlock at boot. This is advice, and health stays green',
    'Add hosts to the smaller zones, or keep the passphrase at hand.',
  ),
  ERASURE_CODE_CROWDED: warning('An erasure code needs more hosts than there are', 'Invite another host.'),

  HOST_DEAD: warning('A host has stopped answering', startHost),
  HOST_STOPPED: warning('The agent of a host was shut down', startHost),
  HOST_SUSPECT: warning('A host has missed probes', checkLoad),
  HOST_SILENT: warning('A host did not answer the health check', checkLoad),
  LINK_BROKEN: warning(
    'A host cannot reach a port of another host that is up',
    'Check the firewalls and the routes of both hosts, and the switches between them.',
  ),
  LINK_LOSSY: warning(
    'Many of the packets from one host to another are lost or late',
    'Look for errors with "ip -statistics link" on both hosts, and check their cables and switch ports.',
  ),
  LINK_DROPS_LARGE_PACKETS: warning(
    'Small packets from one host reach another, and those of the full MTU do not',
    'Give both interfaces and the switches between them the same MTU, or lower it on the hosts and in network.mtu.',
  ),
  HOST_DUPLICATED: warning(
    'A copy of the data directory of a host was started on another machine. The copy stops by itself',
    'Empty the data directory of the copy, and join that machine as a new host.',
  ),
  HOST_SICK: breakage(
    'A host answers, but cannot write to its disk or start programs. Other hosts take over its servers and its work',
    "Read the kernel's log on the host, and repair the cause or reboot it. It takes work again by itself.",
  ),
  FILE_LOST: warning(
    'A file that a host or a running server needs was deleted from the data directory, or the root disk of a container has errors',
    'Do what the finding says for that file, and find out what has deleted or damaged it.',
  ),
  CHECK_FAILED: warning("One of a host's health checks fails, so a problem may go unseen", runDoctor),
  HOST_JOINING: info('A host is not in the layout yet', endsByItself),
  HOST_DRAINING: info('A host is moving its servers and data away', 'Wait until they have moved.'),
  HOST_DRAINED: warning('A host is ready to be removed', 'Remove the host, or undrain it.'),
  HOST_KEEPS_REPLICA: warning(
    'A drained host keeps its replica, because too few other hosts could take it',
    'Invite another host, or undrain this one. Remove it only if you accept fewer replicas.',
  ),
  HOST_IN_MAINTENANCE: info(
    'A host is in maintenance',
    'Reboot it once its servers have left. Then end the maintenance with "shoal host maintain NAME --end".',
  ),
  HOST_DOWN_IN_MAINTENANCE: warning(
    'A host in maintenance is down, and its replicas are not being replaced',
    'Start the host. If it stays down, end the maintenance or remove the host, and the others restore its replicas.',
  ),
  HOST_EXPIRED: warning(
    'The membership of a host has expired, but the cluster needs it',
    'Start any hosts that are down, or invite another. Removing this one by force can lose data.',
  ),
  HOST_NOT_NATIVE: info(
    'A host runs without the native module or without io_uring, so its disks take more CPU. This is advice, and health stays green',
    'Install the Debian package, or install shoal again with gcc and libc6-dev present. Check SHOAL_NATIVE and the sysctl kernel.io_uring_disabled.',
  ),
  OVERLAY_FRAGMENTED: info(
    "With encryptOverlay, guests' largest packets are sent in two fragments. This is advice, and health stays green",
    "Raise the MTU of the hosts' interfaces and switches, or lower that of the networks.",
  ),
  HOST_NOT_UPGRADED: warning('A host runs an older release', upgradeHost),
  HOST_SHUT_OUT: breakage('A host cannot read the format that the cluster uses', upgradeHost),
  ROLLOUT_RUNNING: info('The hosts are being upgraded or rebooted in turn', endsByItself),
  ROLLOUT_STOPPED: warning(
    'An upgrade or a reboot of all hosts has stopped at a host that failed',
    'Repair the host and repeat the command, or end it with "shoal upgrade --undo" or "shoal host reboot --cancel".',
  ),
  HOST_CANNOT_UNLOCK: warning(
    'A host that its peers should unlock would need its passphrase at the next boot',
    'Repair what the text names before the host reboots, or have its passphrase at hand.',
  ),
  UNLOCK_DEGRADED: warning(
    "A peer cannot help to unlock a host, or the host's binding is out of date",
    'Repair what the text names. Each host needs clevis, tang-common and socat, and 9699/tcp open to the others.',
  ),
  HOST_NOT_ENCRYPTED: warning(
    'requireEncryptedHosts is set, and a directory or swap device is not encrypted',
    'Move it to an encrypted volume, or turn that swap device off.',
  ),
  KERNEL_OUTDATED: info(
    'A host has a newer kernel than it runs. This is advice, and health stays green',
    'Reboot the hosts in turn with "shoal host reboot --all".',
  ),
  QEMU_OUTDATED: info(
    'Servers run on a QEMU that an update has replaced. This is advice, and health stays green',
    'Migrate them, stop and start them, or run "shoal host reboot --all".',
  ),
  HOST_PROBLEM: breakage('A finding of an older agent, which sends no codes', runDoctor),
  STORAGE_NETWORK_PROBLEM: breakage(
    'A storage address cannot be used, so storage and migration traffic takes the first addresses',
    'Run "shoal doctor" on the hosts, and repair the storage network or its firewall. Traffic returns by itself.',
  ),
  CLOCK_WRONG: warning('The clock of a host is over 10 seconds off', 'Repair NTP on the host.'),
  DELETION_HELD: warning(
    'Nothing expires, because all clocks have jumped or no majority of hosts agrees on the time',
    'Repair NTP, and start the hosts that are down. If the new time is right, run "shoal clock accept".',
  ),
  TIMESTAMPS_REFUSED: warning('A host refused writes from the future', 'Check NTP on all hosts.'),
  SETTINGS_PROBLEM: breakage(
    'A setting is unknown, unusable or waits for a restart',
    'Run "shoal config check" on the host, correct the setting, and restart or upgrade the agent.',
  ),
  ALERTS_UNDELIVERED: warning(
    'A destination does not take alerts',
    'Repair the destination or its settings, and check it with "shoal alert test".',
  ),
  JOURNAL_UNSENT: warning(
    'The journal does not reach the syslog server',
    'Repair the server or the setting syslog. The events that it has missed are then sent.',
  ),
  LOGIN_SOURCE_DOWN: warning(
    'A directory or identity provider does not answer, or its answer cannot be used',
    'Repair the server, or correct its settings by adding the source again. Local users still log in.',
  ),
  LEAVER_KNOWS_KEY: warning(
    'Someone who has lost access to a project can still sign temporary URLs with its keys',
    'Replace or remove each key in that project, as in "swift post -m Temp-URL-Key:NEW [CONTAINER]". Links that it has signed then end.',
  ),
  API_ADDRESS_UNHELD: warning(
    'No host answers at the address in apiAddress',
    'Start a host on its LAN, or end its maintenance. If another machine has the address, free it or change the setting.',
  ),
  API_ADDRESS_CONTESTED: warning(
    'Another machine answers at the address in apiAddress too',
    'Give that machine another address, or change the setting.',
  ),
  CERTIFICATE_PROBLEM: breakage(
    'A TLS certificate expires soon, or cannot be loaded or renewed',
    'Replace the certificate or its key on the host.',
  ),
  KEYS_PROBLEM: breakage(
    'A host cannot fetch, store or use the rotated keys',
    'Start the hosts that are down, and check that this host has free space. It keeps trying.',
  ),
};
