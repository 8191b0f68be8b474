/** Key slots, through cryptsetup. Secrets travel in pipes, never in arguments or files. */
import { ShoalError } from '../../../../proto/error.ts';
import { run } from '../../../base/command.ts';
import type { Luks, Volume } from '../port.ts';

/**
 * A random secret needs no stretching, and this odd count marks a slot as shoal's. A LUKS token was rejected as the mark: it
 * is a second write, and a power cut before it would leave a slot that looks like the operator's.
 */
const ownIterations = 1_973;
const allSlots = Array.from({ length: 32 }, (_, slot) => slot);

/** As `luksDump` prints it, with sizes and offsets as text. */
interface Header {
  readonly keyslots: Readonly<
    Record<
      number,
      { readonly kdf?: { readonly iterations?: number }; readonly area: Record<'offset' | 'size', string> }
    >
  >;
  readonly config: Record<'json_size' | 'keyslots_size', string>;
}

const binaryHeaderBytes = 4096;
/** What one of shoal's slots adds to the header's JSON, rounded up. */
const slotJsonBytes = 350;

const headerOf = async ({ name, device }: Volume): Promise<Header> => {
  const dump = await run(['cryptsetup', 'luksDump', '--dump-json-metadata', device]).catch((cause: Error) => {
    const unsupported = 'LUKS1, a detached header and --integrity are not supported';
    const why = `${name} has no LUKS2 header on ${device} (${cause.message}). ${unsupported}`;
    throw new ShoalError('CONFLICT', why, { cause });
  });
  return JSON.parse(dump);
};

/** A slot needs a number, a gap in the key area, and room in the JSON, which tokens share. Each may run out first. */
const freeCountOf = (header: Header): number => {
  const jsonBytes = Number(header.config.json_size);
  const areas = Object.values(header.keyslots)
    .map(({ area }) => ({ offset: Number(area.offset), size: Number(area.size) }))
    .sort((a, b) => a.offset - b.offset);
  const slotBytes = Math.max(...areas.map(({ size }) => size), binaryHeaderBytes);
  let freeFrom = 2 * (binaryHeaderBytes + jsonBytes);
  let gapCount = 0;
  for (const { offset, size } of [
    ...areas,
    { offset: freeFrom + Number(header.config.keyslots_size), size: 0 },
  ]) {
    gapCount += Math.floor((offset - freeFrom) / slotBytes);
    freeFrom = offset + size;
  }
  const jsonCount = Math.floor((jsonBytes - Buffer.byteLength(JSON.stringify(header))) / slotJsonBytes);
  return Math.min(allSlots.length - areas.length, gapCount, jsonCount);
};

/** Status 2 is a wrong passphrase. */
const testScript = `IFS= read -r secret
  printf %s "$secret" | cryptsetup open --test-passphrase --key-file - "$@" && echo opens || [ $? = 2 ]`;

/** With the priority, a boot does not try the operator's slow slots first. */
const addScript = `IFS= read -r known; IFS= read -r secret
  printf %s "$known" | cryptsetup luksAddKey --batch-mode --key-file - --new-key-slot "$2" \
    --pbkdf pbkdf2 --pbkdf-force-iterations ${ownIterations} "$1" <(printf %s "$secret") &&
  cryptsetup config --key-slot "$2" --priority prefer "$1"`;

export const systemLuks: Luks = {
  async slots(volume) {
    const header = await headerOf(volume);
    return {
      own: allSlots.filter((slot) => header.keyslots[slot]?.kdf?.iterations === ownIterations),
      freeCount: freeCountOf(header),
    };
  },
  async opens({ device }, secret, slot) {
    const only = slot === undefined ? [] : [`--key-slot=${slot}`];
    return (await run(['bash', '--norc', '-c', testScript, 'bash', ...only, device], [secret])) === 'opens\n';
  },
  async add(volume, known, secret) {
    const slots = (await headerOf(volume)).keyslots;
    const slot = allSlots.findLast((each) => !slots[each]);
    if (slot === undefined) throw new ShoalError('CONFLICT', `${volume.name} has no free key slot`);
    await run(['bash', '--norc', '-c', addScript, 'bash', volume.device, String(slot)], [known, secret]);
    return slot;
  },
  remove: async ({ device }, slot) =>
    void (await run(['cryptsetup', 'luksKillSlot', '--batch-mode', device, String(slot)])),
};
