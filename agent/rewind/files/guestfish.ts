/** A conversation with guestfish. Words and answers are bytes, held as Latin-1 strings, because names need not be UTF-8. */
import { randomUUID } from 'node:crypto';
import { ShoalError } from '../../../proto/error.ts';
import { answerBytesMax } from './limits.ts';

export interface Guestfish {
  /** A command that fails ends guestfish. With a `-` before its name it answers nothing instead. */
  ask(command: string, ...words: string[]): Promise<string>;
  /** As `ask`, for output of any length. Read it to its end. */
  stream(command: string, ...words: string[]): AsyncIterable<Uint8Array>;
}

/** Its standard error has the reason. */
export class GuestfishEnded extends Error {}

/** guestfish reads a longer line as several commands. */
const lineBytesMax = 8_000;

/** Unquoted, `!`, `|` and a line break would start commands. */
const quote = (word: string): string =>
  `"${word.replace(/[^\w/.:-]/g, (byte) => `\\x${Buffer.from(byte, 'latin1').toString('hex')}`)}"`;

export const openGuestfish = (
  write: (text: string) => void,
  output: AsyncIterable<Uint8Array>,
): Guestfish => {
  const pieces = output[Symbol.asyncIterator]();

  async function* stream(command: string, ...words: string[]): AsyncGenerator<Uint8Array> {
    const line = [command, ...words.map(quote)].join(' ');
    if (line.length > lineBytesMax)
      throw new ShoalError('UNPROCESSABLE', 'The disk has a name that is too long');
    // The appliance never sees it, so no file can contain it.
    const end = Buffer.from(`${randomUUID()}\n`);
    write(`${line}\necho ${end}`);
    for (let tail = Buffer.alloc(0); !tail.equals(end);) {
      const { done, value } = await pieces.next();
      if (done) throw new GuestfishEnded();
      const bytes = Buffer.concat([tail, value]);
      tail = bytes.subarray(-end.length);
      if (bytes.length > end.length) yield bytes.subarray(0, -end.length);
    }
  }

  return {
    stream,
    async ask(command, ...words) {
      let answer = '';
      for await (const bytes of stream(command, ...words)) {
        answer += Buffer.from(bytes).toString('latin1');
        if (answer.length > answerBytesMax)
          throw new ShoalError('TOO_LARGE', 'The folder has too many files to list');
      }
      return answer.replace(/\n$/, '');
    },
  };
};
