/** Finds the agent's code that touches files, processes, sockets, threads or real time, and not through its `Machine` or `Runtime`. */

const ioModule =
  /^node:(fs|child_process|net|tls|https?|dgram|dns|os|worker_threads|timers|perf_hooks)|^(lmdb|libp2p|hyper\w+|ws|undici)$|\/(atomic-file|durable-path|command|run-confined)\.ts$|\/disk\/turns\.ts$/;
const pureName = /^(type |isIP|BlockList|SocketAddress|createSecureContext|inside|pathOf|nft\w*Command)/;
const realTime =
  /(?<![.\w])(setTimeout|setInterval|Date\.now|performance\.now|AbortSignal\.timeout|Math\.random|new Date\(\))/g;

/** One name for each way. `deadline` stands for one that is not given the runtime's timers. */
export const directIoIn = (text: string): string[] => {
  const code = text.replace(/\/\*[\s\S]*?\*\/|^\s*\/\/.*/gm, '');
  const imports = [...code.matchAll(/^import (?!type )([^;]*?) from '([^']+)'/gm)].filter(
    ([, names, module]) =>
      ioModule.test(module) && names.match(/[^{},\s][^{},]*/g).some((name) => !pureName.test(name)),
  );
  return [
    ...imports.map(([, , module]) => module),
    ...[...code.matchAll(realTime)].map(([name]) => name),
    ...[...code.matchAll(/\bdeadline\([^;]*;/g)].flatMap(([call]) =>
      call.includes('after') ? [] : 'deadline',
    ),
  ];
};

/** By reason, the files and folders below `agent/` that may. */
export const adapters = {
  'utilities, and the real runtime': 'base/ runtime/system/',
  'it runs in the browser': 'panel/page/',
  'commands, and the process around an agent': `main.ts compose/doctor/ compose/host-config.ts compose/join-host.ts
    compose/oom-protection.ts compose/own-address.ts compose/run-agent.ts compose/spare-room.ts compose/systemd.ts`,
  'the real machine': 'compose/system-machine.ts',
  "behind the machine's store": `store/ journal/ chunk/disk/ chunk/class/directories.ts disk/image/cache-files.ts
    disk/image/cache-space.ts compose/data-lock.ts compose/rows-aside.ts`,
  'behind its way to syslog': 'cluster/syslog/deliver.ts',
  'behind its targets': 'backup/target/',
  'behind its peers': `peer/bulk/ peer/discovery/ peer/transport/ peer/rpc/rpc.ts peer/join/join-dialer.ts peer/join/join-search.ts`,
  'behind its listeners': `http/body.ts http/socket-server.ts http/tls/accept.ts cluster/api-address/lan.ts
    cluster/api-address/peer-relay.ts compose/start-faults.ts volume/socket-path.ts`,
  'behind its programs': `disk/link/ disk/log/files.ts disk/nbd/listen.ts disk/process/handover.ts disk/process/launcher.ts
    disk/process/log-directory.ts compose/log-drive.ts
    disk/process/main.ts disk/process/release.ts disk/process/run-directory.ts disk/turns.ts
    cluster/disks/smart.ts cluster/host-counters.ts cluster/unlock/system/
    cluster/rollout/installation.ts cluster/unused-updates.ts compose/host-power.ts http/tls/issuer.ts`,
  'behind its hypervisor': `hypervisor/ compute/capacity/disk-space.ts compute/image/image-files.ts compute/load/host-reading.ts`,
  'behind its network': `fabric/guest-services/ fabric/system/ fabric/kernel.ts fabric/network-system.ts
    fabric/balancer/claims.ts fabric/balancer/site-programs.ts fabric/balancer/standby.ts fabric/balancer/udp-statistics.ts
    fabric/balancer/monitors/ fabric/balancer/haproxy/`,
  'it only yields to the event loop': 'network/service/topology-source.ts',
  'clients of outside servers, which the simulator lacks': `outbound/ cluster/alerts/mail.ts
    image/store/directory.ts image/store/s3.ts`,
  'features that the simulator does not use': `cluster/host-log.ts
    cluster/metrics/gauges.ts compute/console/ compute/guest/serve-copies.ts http/tls/certificates.ts
    http/tls/own-certificate.ts image/disk/ object/body/bunzip.ts panel/libraries.ts panel/serve.ts rewind/files/`,
};
