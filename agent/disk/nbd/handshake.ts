/** The fixed newstyle handshake of NBD (https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md). */
import type { Duplex } from 'node:stream';
import { ShoalError } from '../../../proto/error.ts';
import { nbdPayloadBytesMax } from '../limits.ts';
import { blockBytes } from '../port.ts';
import type { Device } from './port.ts';
import type { Reader } from './reader.ts';

export interface Negotiated {
  isStructured: boolean;
  hasAllocation: boolean;
}

export const allocationContextId = 1;
const allocationContext = 'base:allocation';

const optionMagic = 'IHAVEOPT';
const replyMagic = 0x3e889045565a9n;
const handshakeFlags = { fixedNewstyle: 1, noZeroes: 2 } as const;
const options = {
  exportName: 1,
  abort: 2,
  list: 3,
  info: 6,
  go: 7,
  structuredReply: 8,
  listContexts: 9,
  setContexts: 10,
} as const;
const replies = {
  ack: 1,
  server: 2,
  info: 3,
  context: 4,
  unsupported: 0x80000001,
  invalid: 0x80000003,
} as const;
const infos = { export: 0, blockSize: 3 } as const;
const transmissionFlags = {
  hasFlags: 1,
  flush: 4,
  fua: 8,
  trim: 32,
  writeZeroes: 64,
  multiConnection: 256,
  fastZero: 2048,
} as const;
const allFlags = Object.values(transmissionFlags).reduce<number>((all, flag) => all | flag, 0);
/** Names have at most 4 KiB. */
const optionBytesMax = 64 * 1024;
const optionsMax = 64;

export const protocolError = (what: string): ShoalError =>
  new ShoalError('BAD_REQUEST', `The NBD client sent ${what}`);

const u16 = (value: number): Buffer => Buffer.from([value >> 8, value & 0xff]);
const u32 = (value: number): Buffer => Buffer.concat([u16(value >>> 16), u16(value & 0xffff)]);
const u64 = (value: bigint): Buffer =>
  Buffer.concat([u32(Number(value >> 32n)), u32(Number(value & 0xffffffffn))]);

/** Where the string that starts at `at` with its length ends. Infinity if it does not fit. */
const afterString = (data: Buffer, at: number): number =>
  at + 4 <= data.length ? at + 4 + data.readUInt32BE(at) : Number.POSITIVE_INFINITY;

const isInfoRequest = (data: Buffer): boolean => {
  const at = afterString(data, 0);
  return at + 2 <= data.length && data.length === at + 2 + 2 * data.readUInt16BE(at);
};

/** Undefined if the option is malformed. */
const contextQueries = (data: Buffer): string[] | undefined => {
  const countAt = afterString(data, 0);
  if (countAt + 4 > data.length) return undefined;
  const queries: string[] = [];
  let at = countAt + 4;
  for (; at < data.length; at = afterString(data, at))
    queries.push(data.toString('latin1', at + 4, Math.min(data.length, afterString(data, at))));
  return at === data.length && queries.length === data.readUInt32BE(countAt) ? queries : undefined;
};

/** Undefined if the client only wanted to look. Every export name is accepted. */
export const negotiate = async (
  socket: Duplex,
  reader: Reader,
  device: Device,
): Promise<Negotiated | undefined> => {
  const agreed: Negotiated = { isStructured: false, hasAllocation: false };
  socket.write(
    Buffer.concat([
      Buffer.from(`NBDMAGIC${optionMagic}`),
      u16(handshakeFlags.fixedNewstyle | handshakeFlags.noZeroes),
    ]),
  );
  const clientFlags = (await reader.take(4)).readUInt32BE();
  if (clientFlags > 3) throw protocolError(`the unknown flags ${clientFlags}`);
  const exportInfo = async (): Promise<Buffer> =>
    Buffer.concat([u64(BigInt(await device.sizeBytes())), u16(allFlags)]);

  for (let count = 0; count < optionsMax; count++) {
    const head = await reader.take(16);
    const [option, length] = [head.readUInt32BE(8), head.readUInt32BE(12)];
    if (head.toString('latin1', 0, 8) !== optionMagic || length > optionBytesMax)
      throw protocolError('a malformed option');
    const data = await reader.take(length);
    const reply = (type: number, ...parts: Buffer[]): void => {
      const body = Buffer.concat(parts);
      socket.write(Buffer.concat([u64(replyMagic), u32(option), u32(type), u32(body.length), body]));
    };
    const answerContexts = (): number => {
      const queries = contextQueries(data);
      const isSet = option === options.setContexts;
      if (!queries || (isSet && !agreed.isStructured)) return replies.invalid;
      const matches =
        queries.includes(allocationContext) ||
        (!isSet && (queries.length === 0 || queries.includes('base:')));
      if (matches)
        reply(replies.context, u32(isSet ? allocationContextId : 0), Buffer.from(allocationContext));
      if (isSet) agreed.hasAllocation = matches;
      return replies.ack;
    };

    if (option === options.exportName) {
      socket.write(
        Buffer.concat([await exportInfo(), Buffer.alloc(clientFlags & handshakeFlags.noZeroes ? 0 : 124)]),
      );
      return agreed;
    }
    if (option === options.abort) return void reply(replies.ack);
    if (option === options.info || option === options.go) {
      if (!isInfoRequest(data)) {
        reply(replies.invalid);
        continue;
      }
      reply(replies.info, u16(infos.export), await exportInfo());
      reply(replies.info, u16(infos.blockSize), u32(1), u32(blockBytes), u32(nbdPayloadBytesMax));
      reply(replies.ack);
      if (option === options.go) return agreed;
    } else if (option === options.listContexts || option === options.setContexts) reply(answerContexts());
    else if (option !== options.list && option !== options.structuredReply) reply(replies.unsupported);
    else if (length > 0) reply(replies.invalid);
    else {
      if (option === options.list) reply(replies.server, u32(0));
      else agreed.isStructured = true;
      reply(replies.ack);
    }
  }
  throw protocolError(`more than ${optionsMax} options`);
};
