/** Hosts with the real key rotation, on simulated time, with one register and disks in memory. */
import { setImmediate as yieldTurn } from 'node:timers/promises';
import { openKeys } from '../../../agent/cluster/keys/open-keys.ts';
import { openCipher } from '../../../agent/disk/cipher.ts';
import { rotatingSigner } from '../../../agent/identity/rotating-signer.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { openKeyring } from '../../../agent/peer/keys/keyring.ts';
import { systemChance as chance } from '../../../agent/runtime/system/chance.ts';
import { ShoalError } from '../../../proto/error.ts';
import { fakeSigner } from '../../fake/signer.ts';
import { fakeTables } from '../../fake/tables.ts';
import { fakeLog, hostId } from '../../membership/fake-network.ts';
import { eventQueue } from '../../sim/event-queue.ts';

export const foundingSecret = Buffer.alloc(32, 7).toString('base64url');

export const openRig = (size: number, { level = 7, facts = { secret: foundingSecret } } = {}) => {
  const queue = eventQueue();
  const register = fakeTables().registers({ name: 'key-rotation' });
  const hosts = [];
  let nowMs = 1_800_000_000_000;

  const after = (delayMs, work) => {
    let isWanted = true;
    queue.push(nowMs + delayMs, () => isWanted && work());
    return () => {
      isWanted = false;
    };
  };
  const sleep = (delayMs) => new Promise((resolve) => after(delayMs, resolve));

  const boot = (host) => {
    const handlers = new Map();
    /** Nothing that a dead agent does has an effect. */
    const step = (name) => {
      if (host.handlers === handlers) rig.onStep(host, name);
      if (host.handlers !== handlers) throw new ShoalError('UNREACHABLE', 'This host is dead');
    };
    const effect = async (name, work) => {
      step(`before ${name}`);
      const result = await work();
      step(`after ${name}`);
      return result;
    };
    const withQuorum = (work) => () => {
      if (host.isCutOff) throw new ShoalError('QUORUM_MISSED', 'No quorum');
      return work();
    };
    const cluster = structuredClone(host.disk);
    const clock = { wallMs: () => nowMs + host.skewMs, monotonicMs: () => nowMs };
    const save = () =>
      effect('save', async () => {
        while (host.isHung) await sleep(100);
        if (host.isFull) throw new ShoalError('DISK_FULL', 'The disk is full');
        host.disk = structuredClone(cluster);
      });
    const isUp = (other) =>
      other.handlers !== undefined && (other === host || !(other.isCutOff || host.isCutOff));
    const byId = (id) => hosts.find((other) => other.hostId === id);
    const request = (to, method, body) =>
      effect(method, async () => {
        const other = byId(to);
        if (!isUp(other) || !other.roster.members.includes(host))
          throw new ShoalError('UNREACHABLE', 'Refused');
        return structuredClone(await other.handlers.get(method)(host.hostId, body));
      });
    const records = {
      get: async (...key) => withQuorum(() => register.get(...key))(),
      change: (...change) =>
        effect(
          'change',
          withQuorum(() => register.change(...change)),
        ),
    };
    const keyring = openKeyring({ clock, save }, cluster);
    const keys = openKeys({
      runtime: { clock, chance, timers: { after, sleep }, log: fakeLog() },
      rpc: { self: host.hostId, request, handle: (method, handler) => handlers.set(method, handler) },
      roster: {
        list: () => host.roster.members,
        position: () => ({
          version: host.roster.version,
          digest: String(host.roster.version).padEnd(43, '_'),
        }),
        tale: () => ({ base: { members: [] }, steps: [] }),
      },
      members: {
        self: host.hostId,
        list: () => [...host.roster.members],
        isReachable: (id) => isUp(byId(id)),
      },
      tables: { registers: () => records },
      formats: fixedFormats(level),
      keyring,
      revokeInvites: () => effect('revoke', () => rig.revocations++),
    });
    const signer = rotatingSigner({ ...fakeSigner(host.hostId), hostId: host.hostId }, keyring, keys.checked);
    const cipher = openCipher(
      keyring.dataKeys,
      chance,
      () => true,
      () => false,
    );
    Object.assign(host, { handlers, keyring, keys, signer, cipher, request });
    after(0, () => host.handlers === handlers && keys.start());
  };

  const rig = {
    hosts,
    register,
    revocations: 0,
    onStep: (_host, _name) => {},
    nowMs: () => nowMs,
    boot,
    kill(host) {
      host.handlers = undefined;
      void host.keys.stop();
    },
    /** Hosts that are down miss the change, until `learnRoster`. */
    setRoster(members) {
      const roster = { members, version: Math.max(...hosts.map((host) => host.roster?.version ?? 0)) + 1 };
      for (const host of members) if (host.handlers || !host.roster) host.roster = roster;
    },
    learnRoster: (host, from) => Object.assign(host, { roster: from.roster }),
    add(disk) {
      const members = hosts[0]?.roster.members ?? [];
      const host = { hostId: hostId(hosts.length + 1), name: `host-${hosts.length + 1}`, skewMs: 0 };
      hosts.push(Object.assign(host, { disk: structuredClone(disk) }));
      rig.setRoster([...members, host]);
      boot(host);
      return host;
    },
    /** Lets time pass until `work` settles. */
    async run(work) {
      let isSettled = false;
      const settling = work.finally(() => {
        isSettled = true;
      });
      settling.catch(() => {});
      for (await yieldTurn(); !isSettled; await yieldTurn()) {
        nowMs = queue.nextMs();
        queue.pop()();
      }
      return settling;
    },
    pass: (ms) => rig.run(sleep(ms)),
  };
  while (hosts.length < size) rig.add(facts);
  return rig;
};

const text = Buffer.from('sixteen bytes...');

/** Something that `host` encrypts and signs now, and whether another can decrypt and accepts it. */
export const issueAt = async (host) => {
  const salted = host.cipher.salted('project');
  const stored = host.cipher.apply(salted, 0, text);
  const signature = await host.signer.sign(text);
  return {
    key: salted.key,
    isReadAt: (other) => text.equals(other.cipher.apply(salted, 0, stored)),
    isAcceptedAt: (other) => other.signer.verify(host.hostId, text, signature),
  };
};
