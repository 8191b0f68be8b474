/** Every member of `Machine` breaks in turn, on one host of three. See docs/design/simulator.md. */
import test from 'ava';
import { listSeams, sweepAll } from './run.ts';

/** The seams that no event of the sweep calls, by reason. */
const uncalled = {
  'Settings, certificates, upgrades and their files': [
    ...[
      'files.sizeOf',
      'files.stream',
      'files.rewrite',
      'files.replaceText',
      'files.realPath',
      'files.remove',
    ],
    ...['programs.issueCertificate', 'program the issuer'],
  ],
  "A host's details and the room on its disks, for an operator": [
    'gauges.cpuModel',
    'gauges.kernel',
    'files.poolOf',
    'store.spaceOf',
  ],
  'Joining, and the loss of all rows': ['peers.openJoinDialer', 'store.setRowsAside'],
  'Servers outside the cluster, which a start does not need': [
    'targets.isOnOwnDisk',
    'targets.openStore',
    'openLdap',
    'download',
    'openFetch',
    'deliverSyslog',
  ],
  "A volume's export to the host": ['listeners.checkSocketPath'],
  'The LAN, the one address and the encrypted overlay, whose faults `named` and `encrypted` have': [
    ...['listeners.findLan', 'listeners.relayPeers', 'network.hasCarrier', 'network.isDroppedOnBridge'],
    ...['network.firstToAnswer', 'network.wireguardRefusal'],
  ],
  'Devices, whose servers neither move nor fail over': [
    'hypervisor.buses.find',
    'hypervisor.buses.tryReset',
    'hypervisor.buses.giveBack',
  ],
};

const { used, unused } = await listSeams();

test('sweep: each seam is called by its events, or listed with a reason', (t) => {
  t.deepEqual(unused.toSorted(), Object.values(uncalled).flat().sort());
});

sweepAll(
  test,
  used.filter((name) => !name.startsWith('program ')),
);
