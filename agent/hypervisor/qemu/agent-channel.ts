/**
 * The channel to QEMU's guest agent: a virtio serial port that QEMU connects to two named pipes. Unlike a socket, a pipe
 * keeps a command whose writer has died, and a shell can write to it. It also keeps old answers, so every exchange begins
 * with `guest-sync-delimited`. https://www.qemu.org/docs/master/interop/qemu-ga-ref.html
 */
import { randomInt } from 'node:crypto';
import { closeSync, constants, openSync, write } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ShoalError } from '../../../proto/error.ts';
import { isPresent } from '../../base/absent.ts';
import { deadline } from '../../base/deadline.ts';
import type { Timers } from '../../runtime/ports.ts';
import { agentBytesMax, agentLinesMax, agentTimeoutMs, programTimeoutMs } from '../limits.ts';
import { machineFiles } from '../machine-folder.ts';
import { runProgram } from '../program.ts';
import { type AgentAnswer, type AgentLine, agentAnswerReader, delimiter } from './agent-answers.ts';

export const agentChardev = 'agent';
export const agentPipes = [machineFiles.toAgent, machineFiles.fromAgent];

export const createAgentPipes = async (folder: string): Promise<void> => {
  const missing = agentPipes.filter((name) => !isPresent(join(folder, name)));
  if (missing.length === 0) return;
  const { status, stderr } = await runProgram('mkfifo', ['-m', '600', ...missing], {
    timeoutMs: programTimeoutMs,
    cwd: folder,
  });
  if (status !== 0) throw new ShoalError('INTERNAL', `Cannot create the guest agent's channel: ${stderr}`);
};

export interface AgentCommand {
  readonly execute: string;
  readonly arguments?: Readonly<Record<string, unknown>>;
}

export interface AskOptions {
  readonly timeoutMs?: number;
  /** The command is sent at once. Otherwise it is sent only to an agent that has just answered, and cannot surprise a slow one. */
  readonly isUnconditional?: boolean;
  /** Runs just before the command is sent. */
  readonly beforeSending?: () => Promise<void>;
}

const { O_NOATIME, O_NOFOLLOW, O_NONBLOCK, O_RDWR } = constants;
const writeAsync = promisify(write);

/** Updating a pipe's times can wait for a hung disk. So reads leave them alone, and writes go to the thread pool. */
const openPipe = (folder: string, name: string): number =>
  openSync(join(folder, name), O_RDWR | O_NONBLOCK | O_NOFOLLOW | O_NOATIME);

const lineOf = (command: AgentCommand): Buffer => Buffer.from(`${JSON.stringify(command)}\n`);

async function* linesOf(socket: Socket): AsyncGenerator<AgentLine, never> {
  const read = agentAnswerReader();
  let [bytes, lines] = [0, 0];
  for await (const piece of socket) {
    // In slices, so that a flood of short lines is cut off before all of it has been parsed.
    for (let at = 0; at < piece.length && lines <= agentLinesMax; at += agentLinesMax)
      for (const line of read(piece.subarray(at, at + agentLinesMax)))
        if (++lines <= agentLinesMax) yield line;
    bytes += piece.length;
    if (bytes > agentBytesMax || lines > agentLinesMax) break;
  }
  throw new ShoalError('TIMEOUT', 'The guest agent sends too much');
}

/** One call at a time for each folder. Throws TIMEOUT without an answer, and the command may then still be carried out. */
export const askAgent = async (
  { folder, timers }: { readonly folder: string; readonly timers: Pick<Timers, 'after'> },
  command: AgentCommand,
  { timeoutMs = agentTimeoutMs, isUnconditional = false, beforeSending }: AskOptions = {},
): Promise<AgentAnswer> => {
  using open = new DisposableStack();
  const input = open.adopt(openPipe(folder, machineFiles.toAgent), closeSync);
  const output = new Socket({
    fd: openPipe(folder, machineFiles.fromAgent),
    readable: true,
    writable: false,
  });
  open.adopt(output, (socket) => socket.destroy()).on('error', () => undefined);
  const lines = linesOf(output);
  const exchange = async (
    sent: Buffer,
    withinMs: number,
    isWanted: (line: AgentLine) => boolean,
  ): Promise<AgentAnswer> => {
    using limit = deadline('get an answer from the guest agent', withinMs, undefined, timers.after);
    limit.signal.addEventListener('abort', () => output.destroy(limit.signal.reason));
    // Less than PIPE_BUF, so it is written whole or not at all.
    await writeAsync(input, sent).catch((cause: unknown) => {
      throw new ShoalError('TIMEOUT', 'The guest agent does not read its channel', { cause });
    });
    for (;;) {
      const { value } = await lines.next();
      if (isWanted(value)) return value.answer;
    }
  };

  const id = randomInt(1, 2 ** 31);
  const sync = lineOf({ execute: 'guest-sync-delimited', arguments: { id } });
  const [early, late] = isUnconditional ? [lineOf(command), Buffer.of()] : [Buffer.of(), lineOf(command)];
  await exchange(
    Buffer.concat([Buffer.of(delimiter), sync, early]),
    agentTimeoutMs,
    ({ isDelimited, answer }) => isDelimited && 'value' in answer && answer.value === id,
  );
  await beforeSending?.();
  return await exchange(late, timeoutMs, () => true);
};
