/** A model of LUKS, clevis and Tang. `test/cluster/unlock/programs.test.ts` has the real ones. */
import { randomUUID } from 'node:crypto';
import type { UnlockSystem } from '../../agent/cluster/unlock/port.ts';

export const passphrase = ' an operator\'s "pass" \\ $phrase ü ';
export const bootFolder = '/boot/shoal';

export const newVolume = (name: string) => ({
  name,
  uuid: name,
  device: `/dev/${name}`,
  slots: { 0: passphrase },
});

export interface Locker {
  readonly files: Map<string, Buffer>;
  /** Absent if its disks are plain. */
  readonly volumes?: ReturnType<typeof newVolume>[];
  readonly obstacles?: string[];
  /** The addresses to which only its running system has a way. */
  readonly unreached?: string[];
  /** Where its Tang listens whenever it has power. */
  tangUrl?: string;
}

export const tangKeysOf = ({ files }: Locker) =>
  [...files].filter(([path]) => path.startsWith(`${bootFolder}/tang/`));
export const bindingOf = ({ files }: Locker) =>
  JSON.parse(String(files.get(`${bootFolder}/binding.json`) ?? null));

const isServed = ({ url, key }, hosts: Locker[]): boolean =>
  hosts.some((host) => host.tangUrl === url && tangKeysOf(host).some(([, jwk]) => jwk.includes(key.x)));

const unseal = (sealed: string, hosts: Locker[]): string | undefined => {
  const { secret, keys, threshold } = JSON.parse(sealed);
  return keys.filter((key) => isServed(key, hosts)).length >= threshold ? secret : undefined;
};

/** Whether its boot would open every volume, if just these hosts had power. */
export const unlocksWith = (host: Locker, hosts: Locker[], binding = bindingOf(host)): boolean => {
  const reached = hosts.filter(({ tangUrl }) => !host.unreached?.some((at) => tangUrl?.includes(`/${at}:`)));
  const secret = binding?.sealed && unseal(binding.sealed, reached);
  return host.volumes.every(
    ({ uuid, slots }) => binding?.uuids.includes(uuid) && Object.values(slots).includes(secret),
  );
};

/** `step` runs before each program. */
export const fakeUnlockSystem = (
  host: Locker,
  powered: () => Locker[],
  step: (name: string) => Promise<void>,
): UnlockSystem => {
  const stepping = <Calls>(calls: Calls): Calls =>
    Object.fromEntries(
      Object.entries(calls).map(([name, call]) => [name, (...args) => step(name).then(() => call(...args))]),
    );
  const used = (slots) => Object.keys(slots).map(Number);
  return {
    bootFolder,
    luks: stepping({
      slots: ({ slots }) => ({
        own: used(slots).filter((slot) => slots[slot] !== passphrase),
        freeCount: 32 - used(slots).length,
      }),
      opens: ({ slots }, secret, slot) =>
        (slot === undefined ? Object.values(slots) : [slots[slot]]).includes(secret),
      add({ slots }, known, secret) {
        const slot = Array.from({ length: 32 }).findLastIndex((_, at) => !slots[at]);
        if (slot < 0) throw new Error('no free key slot');
        if (!Object.values(slots).includes(known)) throw new Error('no key with this passphrase');
        slots[slot] = secret;
        return slot;
      },
      remove: ({ slots }, slot) => void delete slots[slot],
    }),
    clevis: stepping({
      newKey: () => ({ x: randomUUID(), y: 'y' }),
      isServed: (key) => isServed(key, powered()),
      seal: (secret, keys, threshold) => JSON.stringify({ secret, keys, threshold }),
      unseal: (sealed) => unseal(sealed, powered()),
    }),
    survey: async (directories) => ({
      volumes: host.volumes ?? [],
      plain: host.volumes ? [] : directories,
      obstacles: host.obstacles ?? [],
    }),
    ...stepping({
      requireUsable() {},
      prepareBoot() {},
      prepareNetwork: () => new Map(host.unreached?.map((address) => [address, 'a tunnel'])),
      startTang: (address) => (host.tangUrl = `http://${address}:9699`),
      stopTang: () => (host.tangUrl = undefined),
    }),
  };
};
