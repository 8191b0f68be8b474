/** What goes wrong with whole hosts. Most faults leave the host alive and sick. */
import { secondMs } from '../../../proto/units.ts';
import { fairWeather } from '../network.ts';
import { diskProcessesOf } from '../program/disk-processes.ts';
import { type Box, dataDirectory, newBox } from './box.ts';
import type { Cloud } from './cloud.ts';
import { alterSecret, flipBit, wearOut } from './damage.ts';
import { newRows } from './storage.ts';

const cut = ({ network }, pairs) => {
  const mends = pairs.map(([from, to]) => network.cut(from.place, to.place));
  return () => mends.map((mend) => mend());
};
const powerOn = (box) => box.isRebooting || box.powerOn();
const holdAgent = (box) => {
  box.isAgentHeld = true;
  box.killAgent();
  return () => {
    box.isAgentHeld = false;
    if (box.isOn) box.powerOn();
  };
};
const copyOf = (rows, file) =>
  Object.assign(
    newRows(file, (writer) => {
      for (const { key, value } of rows.writer.range({})) writer.put(key, value);
    }),
    { commits: rows.commits },
  );

/** Each does its harm to one host, and returns the way to end it. */
export const hostFaults = {
  'power cut'(box: Box) {
    box.cutPower();
    return () => powerOn(box);
  },
  'agent killed': holdAgent,
  'agent restarted'(box: Box) {
    void box.restartAgent();
    return () => {};
  },
  'agent stopped': (box: Box) => diskProcessesOf(box.cloud.world, box.node).stopAgent(),
  'disk process killed'(box: Box) {
    diskProcessesOf(box.cloud.world, box.node).kill();
    return () => {};
  },
  stall(box: Box) {
    box.isStalled = true;
    box.node.pause();
    return () => {
      box.isStalled = false;
      box.node.resume();
    };
  },
  isolation: (box: Box) =>
    cut(
      box.cloud,
      box.cloud.boxes.flatMap((other) =>
        other === box
          ? []
          : [
              [box, other],
              [other, box],
            ],
      ),
    ),
  'bad link'(box: Box, random, site) {
    const other = random.pick(site.boxes.length > 1 ? site.boxes.filter((each) => each !== box) : [box]);
    return cut(
      box.cloud,
      other === box
        ? []
        : [
            [box, other],
            [other, box],
          ].slice(random.int(2)),
    );
  },
  /** It ends as in life: with a check of the file system, and a boot. */
  'read-only disk'(box: Box) {
    box.ailments.isReadOnly = true;
    return () => {
      box.cutPower();
      box.ailments.isReadOnly = false;
      powerOn(box);
    };
  },
  'slow disk'(box: Box, random) {
    box.ailments.slowMs = random.pick([100, 1_000]);
    return () => {
      box.ailments.slowMs = 0;
    };
  },
  'hung disk'({ ailments, cloud }: Box) {
    ailments.hang = { sinceMs: cloud.world.nowMs(), waiting: [] };
    return () => {
      const { waiting } = ailments.hang;
      ailments.hang = undefined;
      for (const sync of waiting) sync();
    };
  },
  'failing calls'({ ailments }: Box, random) {
    ailments.failing = { [random.pick(['file', 'store', 'program', 'hypervisor'])]: random.pick([0.2, 1]) };
    return () => {
      ailments.failing = {};
    };
  },
  'flipped bit': (box: Box, random) => flipBit(box, random),
  'worn disk': wearOut,
};

const offLan = (lan) => [
  lan,
  ({ ailments }: Box) => {
    ailments.lan = lan;
    return () => {
      ailments.lan = undefined;
    };
  },
];
/** They do nothing in a run without a LAN. */
export const lanFaults = Object.fromEntries(
  ['pulled cable', 'wrong VLAN', 'firewall on the bridge', 'forward chain'].map(offLan),
);

const sicknesses = ['read-only disk', 'failing calls', 'no programs anywhere'];

/** Only one of them until health is green again, and only where others have the data too. */
export const losses = {
  'lost metadata'(box: Box, random) {
    box.killAgent();
    box.rows = random.pick([() => undefined, () => ({ isDamaged: true })])();
    return () => {};
  },
  'wrong key': alterSecret,
  /** A copy of the host's disk boots beside it, until an operator turns it off. */
  clone(box: Box) {
    const clone = newBox(box.cloud, `${box.name}-clone`, box.key);
    clone.files = new Map(box.files);
    const path = `${dataDirectory}/config.json`;
    clone.files.set(
      path,
      Buffer.from(JSON.stringify({ ...JSON.parse(box.files.get(path)), address: clone.address })),
    );
    clone.rows = box.rows && copyOf(box.rows, clone.name);
    for (const name of box.node.disk.names()) clone.node.disk.write(name, box.node.disk.read(name));
    clone.powerOn();
    return () => {
      clone.isRetired = true;
      clone.cutPower();
    };
  },
};

const siteFaults = {
  'power cut of the site'(_box, _random, site) {
    const boxes = [...site.boxes];
    for (const box of boxes) box.cutPower();
    return () => boxes.map(powerOn);
  },
  storm({ cloud: { network } }: Box) {
    network.weather = { ...fairWeather, lossRate: 0.05, straggleRate: 0.05, straggleMs: 2 * secondMs };
    return () => {
      network.weather = fairWeather;
    };
  },
  'target away'({ cloud: { target } }: Box) {
    target.isAway = true;
    return () => {
      target.isAway = false;
    };
  },
};

const drawn = { ...hostFaults, ...losses, ...siteFaults };

/** Health must name these, and it takes an operator to end them. */
export const lingeringFaults = {
  'lossy cable'(box: Box) {
    box.lossRate = 0.5;
    return () => {
      box.lossRate = 0;
    };
  },
  'suspended guests'({ machines }: Box) {
    const running = [...machines.values()].filter(({ power }) => power === 'running');
    for (const machine of running) machine.power = 'frozen';
    return () => {
      for (const machine of running) if (machine.power === 'frozen') machine.power = 'running';
    };
  },
  'deleted store'(box: Box) {
    box.rows = undefined;
    return () => box.killAgent();
  },
};

const all = {
  ...drawn,
  ...lingeringFaults,
  ...lanFaults,
  'no programs anywhere'(_box, _random, { boxes }) {
    for (const { ailments } of boxes) ailments.failing = { program: 1 };
    return () => {
      for (const { ailments } of boxes) ailments.failing = {};
    };
  },
  /** An isolation in which the smallest packets still pass. */
  'small MTU'(box: Box) {
    const end = hostFaults.isolation(box);
    box.hasSmallMtu = true;
    return () => {
      box.hasSmallMtu = false;
      end();
    };
  },
  /** The end of another fault does not turn these hosts on. */
  'loss of the site'(_box, _random, { boxes }) {
    for (const box of boxes) Object.assign(box, { isRetired: true }).cutPower();
    return () => boxes.map((box) => Object.assign(box, { isRetired: false }).powerOn());
  },
};

/** The storage scenarios have crashes enough, so these come more often. */
const favoured = ['isolation', 'read-only disk', 'hung disk', 'failing calls', 'lost metadata'];
export const drawKind = (random, faults) =>
  random.pick(Object.keys(faults).flatMap((kind) => (favoured.includes(kind) ? [kind, kind] : kind)));

/** Mostly one that serves a disk. */
export const drawVictim = (random, { boxes }): Box => {
  const busy = boxes.filter((box) => box.devices().size > 0);
  return random.pick(busy.length > 0 && random.chance(0.8) ? busy : boxes);
};

/** Returns the way to end it. */
export const harm = (cloud: Cloud, kind: string, box: Box, random, site) => {
  const { world, faults } = cloud;
  const fault = {
    kind,
    box,
    isEverywhere: kind in siteFaults || ['loss of the site', 'no programs anywhere'].includes(kind),
  };
  world.fault(kind);
  world.tell('fault:', kind, box.name);
  // Work must end without it.
  if (kind !== 'loss of the site') faults.add(fault);
  let isOver = false;
  cloud.faultsChangedMs = world.nowMs();
  cloud.hasLost ||= kind in losses;
  cloud.wasSick ||= sicknesses.includes(kind);
  cloud.hadStorm ||= kind === 'storm';
  const end = all[kind](box, random, site);
  return () => {
    if (isOver) return;
    isOver = true;
    faults.delete(fault);
    world.tell('ended:', kind, box.name);
    cloud.faultsChangedMs = world.nowMs();
    end();
  };
};

/** Harms the hosts of `sites()` at random until the result is called, which ends all faults. */
export const startFaults = (cloud: Cloud, sites, { everyMs, allows = (_kind) => true }) => {
  const { world } = cloud;
  const own = world.random.fork();
  const atOnceMax = own.pick([1, 1, 2]);
  const ends = [];
  let isOver = false;
  const next = () =>
    world.after(own.exponential(everyMs), () => {
      if (isOver) return;
      next();
      world.wake();
      const random = own.fork();
      const site = random.pick(sites());
      const [kind, box] = [
        drawKind(random, { ...drawn, ...(cloud.hasLan && lanFaults) }),
        drawVictim(random, site),
      ];
      const isTaken = [...cloud.faults].some(
        (other) => other.box === box || other.kind in siteFaults || kind in siteFaults,
      );
      if (!world.allows('fault') || isTaken || cloud.faults.size >= atOnceMax || !allows(kind) || !box.isOn)
        return;
      if (kind in losses && (cloud.hasLost || !site.isRedundant)) return;
      const end = harm(cloud, kind, box, random, site);
      ends.push(end);
      world.after(random.pick([1, 5, 25, 25, 80]) * random.between(0.5, 1.5) * secondMs, end);
    });
  next();
  return () => {
    isOver = true;
    for (const end of ends) end();
  };
};
