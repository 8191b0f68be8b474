/** Splits what a guest agent writes into answers. The guest controls every byte, so nothing here throws or grows. Pure. */
import { agentLineBytesMax } from '../limits.ts';

/** It is never part of JSON. The agent sends it before its answer to `guest-sync-delimited`, and resets its parser on it. */
export const delimiter = 0xff;
const newline = 0x0a;
const textCharsMax = 200;

/** Only scalars are kept, because no command that is used returns more. Text is short, printable ASCII. */
export type AgentAnswer = { readonly value: number | string | null } | { readonly error: string };

export interface AgentLine {
  readonly isDelimited: boolean;
  readonly answer: AgentAnswer;
}

const printable = (text: string): string => text.slice(0, textCharsMax).replace(/[^ !#-~]/g, '?');
const malformed: AgentAnswer = { error: 'a malformed answer' };

/** The bound on a line also bounds its depth. */
const parseLine = (line: Buffer): AgentAnswer => {
  try {
    const { return: value, error } = JSON.parse(line.toString());
    if (error) return typeof error.desc === 'string' ? { error: printable(error.desc) } : malformed;
    if (value === undefined) return malformed;
    return {
      value: typeof value === 'string' ? printable(value) : Number.isSafeInteger(value) ? value : null,
    };
  } catch {
    return malformed;
  }
};

/** The function takes the stream in pieces of any size, and gives the lines that each piece completes. */
export const agentAnswerReader = (): ((piece: Uint8Array) => AgentLine[]) => {
  const line = Buffer.alloc(agentLineBytesMax);
  let [length, isDelimited] = [0, false];
  return (piece) => {
    const lines: AgentLine[] = [];
    for (const byte of piece) {
      if (byte === newline && length > 0)
        lines.push({
          isDelimited,
          answer: length > line.length ? malformed : parseLine(line.subarray(0, length)),
        });
      if (byte === newline || byte === delimiter) [length, isDelimited] = [0, byte === delimiter];
      else if (length++ < line.length) line[length - 1] = byte;
    }
    return lines;
  };
};
