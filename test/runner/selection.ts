/** Which slow files CI runs: a part that rotates daily, and those of the modules that changed, as far as time allows. */
import type { Cost } from './costs.ts';

/** The tests of `agent/NAME` are in `test/NAME`. These modules have more, in files whose names start like this. */
export const testsElsewhere: Readonly<Record<string, readonly string[]>> = {
  backup: ['install/manual-backups'],
  balancer: ['e2e/load-balancer', 'fabric/balancing', 'kubernetes/cloud-controller'],
  base: ['e2e/every-host'],
  chunk: ['e2e/erasure', 'e2e/full-cluster', 'e2e/upkeep'],
  cli: ['install/', 'import/', 'e2e/first-server', 'e2e/panel-manual'],
  cluster: ['e2e/alerts', 'e2e/projects', 'e2e/rotate-keys', 'e2e/upkeep'],
  compose: ['e2e/every-host', 'install/manual-recovery'],
  compute: [
    'e2e/first-server',
    'sim/bugs/failover',
    'sim/bugs/servers',
    'e2e/guest-agent',
    'automation/',
    'kubernetes/cluster-api',
  ],
  disk: ['sim/whole/two-hosts-down', 'e2e/waiting-disk', 'volume/'],
  docs: ['e2e/panel-manual'],
  fabric: ['network/', 'balancer/', 'e2e/load-balancer'],
  flow: ['e2e/projects'],
  http: ['e2e/bounds', 'e2e/tls'],
  hypervisor: ['hypervisors/'],
  identity: ['e2e/company-login', 'e2e/team'],
  'install.sh': ['install/'],
  network: ['fabric/'],
  object: ['e2e/expiry', 'e2e/notifications', 'e2e/object-clients'],
  outbound: ['backup/', 'e2e/alerts', 'e2e/notifications', 'image/'],
  panel: ['e2e/panel'],
  peer: ['e2e/removal', 'e2e/storage-network', 'fuzz/'],
  proto: ['e2e/every-host', 'cli/'],
  register: ['table/'],
  ring: ['e2e/partitions', 'e2e/removal'],
  runtime: ['e2e/every-host'],
  store: ['chaos/', 'e2e/full-cluster'],
  table: ['e2e/lists-apart', 'sim/whole/two-hosts-down'],
  volume: ['kubernetes/cinder-csi'],
};

/** About three files a day. No multiple of 7, or the files of weekends would never run. */
const rotationDays = 45;

/** Is the slow file a test of the module that holds this path? */
export const isTestOf = (file: string, path: string): boolean => {
  if (path.endsWith('.test.ts')) return file === path;
  const [top, folder] = path.split('/');
  if (top === 'test') return file.startsWith(`test/${folder}/`);
  const module = top === 'agent' ? folder.replace(/^\w+\.ts$/, 'compose') : top;
  return [`${module}/`, ...(testsElsewhere[module] ?? [])].some((start) => file.startsWith(`test/${start}`));
};

interface Change {
  readonly paths: readonly string[];
  /** The rotation goes by day and not by commit, so that a fix meets the test that failed. */
  readonly day: number;
}

export const selectFiles = (
  slowFiles: readonly string[],
  costOf: (file: string) => Cost,
  { paths, day }: Change,
  secondsMax: number,
) => {
  const rotating = slowFiles.filter((_, index) => (index + day) % rotationDays === 0);
  const touched = slowFiles
    .filter((file) => paths.some((path) => isTestOf(file, path)))
    .sort((a, b) => costOf(a).wallSeconds - costOf(b).wallSeconds);
  // Each folder's shortest file comes before any folder's second, so that a wide change is tested widely.
  const folders = Map.groupBy(touched, (file) => file.split('/')[1]);
  const rank = (file: string): number => folders.get(file.split('/')[1]).indexOf(file);
  touched.sort((a, b) => rank(a) - rank(b));

  const selected: string[] = [];
  const leftOut: string[] = [];
  let secondsLeft = secondsMax;
  for (const file of new Set([...rotating, ...touched])) {
    const fits = costOf(file).wallSeconds <= secondsLeft;
    if (fits) secondsLeft -= costOf(file).wallSeconds;
    (fits ? selected : leftOut).push(file);
  }
  return { selected, leftOut };
};
