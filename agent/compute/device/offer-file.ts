/** The devices that this host offers. They have a file, so that they outlive the loss of the host's database. */
import { join } from 'node:path';
import { Type } from 'typebox';
import { parseMessage } from '../../../proto/message/chunk.ts';
import { MiB } from '../../../proto/units.ts';
import { decodeCheckedJson, encodeCheckedJson } from '../../base/checked-json.ts';
import type { Files } from '../../base/files.ts';
import type { PassedDevice } from '../../hypervisor/passthrough/device.ts';
import type { Runtime } from '../../runtime/ports.ts';

const Identity = Type.Object({
  address: Type.String(),
  id: Type.String(),
  serial: Type.Optional(Type.String()),
});
const Stored = Type.Object({
  format: Type.Literal(1),
  offers: Type.Array(Type.Object({ name: Type.String(), functions: Type.Array(Identity, { minItems: 1 }) })),
});

export type OfferFiles = Pick<Files, 'exists' | 'readSync' | 'write'>;

export interface OfferFile {
  list(): readonly PassedDevice[];
  /** Until the next `save`, if the file is damaged. */
  problem(): string | undefined;
  save(offers: readonly PassedDevice[]): Promise<void>;
}

/** Throws if the file cannot be read. With a damaged one the host offers nothing, and health says so. */
export const openOfferFile = ({ log }: Runtime, files: OfferFiles, directory: string): OfferFile => {
  const path = join(directory, 'devices.json');
  let known: readonly PassedDevice[] = [];
  let problem: string | undefined;
  const stored = files.exists(path) && files.readSync(path, MiB);
  try {
    if (stored) known = parseMessage(path, Stored, decodeCheckedJson(stored)).offers;
  } catch (error) {
    problem = `${path} is damaged. Offer the devices again, or delete it and restart the agent`;
    log.error('cannot read the offered devices', { path, error });
  }
  return {
    list: () => known,
    problem: () => problem,
    async save(offers) {
      await files.write(path, encodeCheckedJson({ format: 1, offers }), { mode: 0o600 });
      [known, problem] = [offers, undefined];
    },
  };
};
