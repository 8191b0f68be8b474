/**
 * A host's binding: one random secret that has a key slot in each volume, and is sealed to the Tang keys of its peers.
 *
 *   seal, unseal -> remember the secret -> add and test its slots -> replace binding.json -> remove the old slots
 *
 * The boot reads only `binding.json`, so a power cut leaves the old binding or the new one. The secrets are remembered in the
 * encrypted data directory: with them, a host that has lost its peers binds again without the passphrase.
 */
import { hash } from 'node:crypto';
import { join } from 'node:path';
import { type Static, type TSchema, Type } from 'typebox';
import { ShoalError } from '../../../proto/error.ts';
import { parseMessage } from '../../../proto/message/chunk.ts';
import { toHex } from '../../base/bytes.ts';
import { decodeCheckedJson, encodeCheckedJson } from '../../base/checked-json.ts';
import type { Files } from '../../base/files.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { Peer, thresholdOf } from './peers.ts';
import type { UnlockSystem, Volume } from './port.ts';

const Binding = Type.Object({
  version: Type.Literal(1),
  secretHash: Type.String(),
  /** Empty without peers. */
  sealed: Type.String(),
  uuids: Type.Array(Type.String()),
  peers: Type.Array(Peer),
});
export type Binding = Static<typeof Binding>;

const Secrets = Type.Object({ version: Type.Literal(1), secrets: Type.Array(Type.String()) });

export interface BindingParts {
  readonly runtime: Pick<Runtime, 'chance'>;
  readonly files: Files;
  readonly system: Pick<UnlockSystem, 'luks' | 'clevis'>;
  readonly directory: string;
  readonly bootFolder: string;
}

export interface Bound {
  readonly binding: Binding | undefined;
  /** Whether the peers have just unsealed it. */
  readonly isProved: boolean;
  /** For each volume that a remembered secret opens, that secret. */
  readonly access: ReadonlyMap<Volume, string>;
  /** The volumes that the binding does not open. */
  readonly unbound: readonly Volume[];
  /** The volumes that have no room for the slot of the next binding. */
  readonly full: readonly Volume[];
}

/** It exists while unlocking is on. */
export const secretsFile = ({ directory }: BindingParts): string => join(directory, 'unlock.json');
const bindingFile = ({ bootFolder }: BindingParts): string => join(bootFolder, 'binding.json');

/** A damaged file counts as missing, and is made again. */
export const readIntact = async <S extends TSchema>(
  files: Files,
  path: string,
  schema: S,
): Promise<Static<S> | undefined> => {
  const bytes = await files.read(path);
  try {
    return bytes && parseMessage(path, schema, decodeCheckedJson(bytes));
  } catch {
    return undefined;
  }
};

export const readBinding = (parts: BindingParts): Promise<Binding | undefined> =>
  readIntact(parts.files, bindingFile(parts), Binding);
const writeBinding = (parts: BindingParts, binding: Binding): Promise<void> =>
  parts.files.write(bindingFile(parts), encodeCheckedJson(binding), { mode: 0o600 });
const remember = (parts: BindingParts, secrets: readonly string[]): Promise<void> =>
  parts.files.write(secretsFile(parts), encodeCheckedJson({ version: 1, secrets: [...new Set(secrets)] }), {
    mode: 0o600,
  });

const firstMatch = async (
  { system }: BindingParts,
  volume: Volume,
  slots: readonly number[],
  secrets: readonly string[],
): Promise<{ readonly slot: number; readonly secret: string } | undefined> => {
  for (const secret of secrets)
    for (const slot of slots) if (await system.luks.opens(volume, secret, slot)) return { slot, secret };
  return undefined;
};

/** Tries the binding as the boot would, and removes the slots of replaced and unfinished ones. */
export const settle = async (parts: BindingParts, volumes: readonly Volume[]): Promise<Bound> => {
  const { luks, clevis } = parts.system;
  const binding = await readBinding(parts);
  const remembered = (await readIntact(parts.files, secretsFile(parts), Secrets))?.secrets ?? [];
  const unsealed = binding?.sealed ? await clevis.unseal(binding.sealed) : undefined;
  const current = unsealed ?? remembered.find((secret) => hash('sha256', secret) === binding?.secretHash);
  if (current && !remembered.includes(current)) await remember(parts, [current, ...remembered]);
  const access = new Map<Volume, string>();
  const full: Volume[] = [];
  for (const volume of volumes) {
    const { own, freeCount } = await luks.slots(volume);
    if (own.length + freeCount < 2) full.push(volume);
    const match = await firstMatch(parts, volume, own, current ? [current, ...remembered] : remembered);
    if (!match) continue;
    access.set(volume, match.secret);
    // Without the binding's secret, any slot may be the one that the boot needs.
    if (own.length === 1 || (binding && !current)) continue;
    // Its writer may have died before the folder was synced.
    if (binding) await writeBinding(parts, binding);
    for (const slot of own) if (slot !== match.slot) await luks.remove(volume, slot);
  }
  const unbound = volumes.filter((volume) => !current || access.get(volume) !== current);
  return { binding, isProved: unsealed !== undefined, access, unbound, full };
};

/** Fills as many slots as a binding and the next one need, and empties them again. `settle` removes what a power cut leaves. */
export const proveRoom = async (parts: BindingParts, volume: Volume, passphrase: string): Promise<void> => {
  const { luks } = parts.system;
  const { own, freeCount } = await luks.slots(volume);
  const refusal = `${volume.name} needs two free key slots`;
  if (own.length + freeCount < 2) throw new ShoalError('CONFLICT', refusal);
  const secret = toHex(parts.runtime.chance.bytes(32));
  const added: number[] = [];
  try {
    while (own.length + added.length < 2)
      added.push(await luks.add(volume, added.length > 0 ? secret : passphrase, secret));
  } catch (cause) {
    throw new ShoalError('CONFLICT', `${refusal} (${(cause as Error).message})`, { cause });
  } finally {
    for (const slot of added) await luks.remove(volume, slot);
  }
};

/** Leaves out the volumes that neither `access` nor the passphrase opens. An error leaves one whole binding. Call `settle` next. */
export const rebind = async (
  parts: BindingParts,
  volumes: readonly Volume[],
  access: Bound['access'],
  peers: Peer[],
  passphrase?: string,
): Promise<void> => {
  const { luks, clevis } = parts.system;
  const secret = toHex(parts.runtime.chance.bytes(32));
  const sealed = peers.length > 0 ? await clevis.seal(secret, peers, thresholdOf(peers.length)) : '';
  if (sealed && (await clevis.unseal(sealed)) !== secret)
    throw new ShoalError('UNREACHABLE', 'too few peers answer to prove a new binding');
  await remember(parts, [...access.values(), secret]);
  const uuids: string[] = [];
  for (const volume of volumes) {
    const known = access.get(volume) ?? passphrase;
    if (known === undefined) continue;
    if (!(await luks.opens(volume, secret, await luks.add(volume, known, secret))))
      throw new ShoalError('DAMAGED', `the new key slot of ${volume.name} does not open`);
    uuids.push(volume.uuid);
  }
  await writeBinding(parts, { version: 1, secretHash: hash('sha256', secret), sealed, uuids, peers });
};

/** Can be repeated. */
export const unbind = async (parts: BindingParts, volumes: readonly Volume[]): Promise<void> => {
  const { luks } = parts.system;
  await parts.files.remove(bindingFile(parts));
  for (const volume of volumes)
    for (const slot of (await luks.slots(volume)).own) await luks.remove(volume, slot);
  await parts.files.remove(secretsFile(parts));
};
