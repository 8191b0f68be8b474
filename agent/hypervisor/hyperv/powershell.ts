/**
 * Runs the fixed scripts of `scripts/` in Windows PowerShell 5.1. No value is ever put into code or a command line: a
 * script reads it from `$request`. The command is the same whether the SSH server's shell is cmd.exe or PowerShell.
 */
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ErrorCode, ShoalError } from '../../../proto/error.ts';
import { secondMs } from '../../../proto/units.ts';
import { deadline } from '../../base/deadline.ts';
import type { Timers } from '../../runtime/ports.ts';
import type { HyperVSettings } from '../remote/settings.ts';
import { taskDeadline, timeoutMsOf } from '../remote/timeouts.ts';
import type { Ssh } from './ssh.ts';

type Script =
  | 'usage'
  | 'states'
  | 'create'
  | 'add-disks'
  | 'set-nics'
  | 'power'
  | 'remove'
  | 'begin-export'
  | 'end-export';

export interface PipeSession {
  readonly output: AsyncIterable<Buffer>;
  send(bytes: Buffer): Promise<void>;
}

/** The host ends a script when its connection closes or falls silent. */
export interface PowerShell {
  run<T>(script: Script, request: object, signal: AbortSignal): Promise<T>;
  /** Runs `serial.ps1` for the named pipe. */
  relay(name: string, signal: AbortSignal): PipeSession;
}

const sourceOf = (name: string): string =>
  readFileSync(join(import.meta.dirname, 'scripts', `${name}.ps1`), 'utf8');

const base64 = (text: string, encoding: BufferEncoding = 'utf8'): string =>
  Buffer.from(text, encoding).toString('base64');

const bootstrap = base64(sourceOf('bootstrap').replaceAll(/^ *(#.*\n)?/gm, ''), 'utf16le');
export const command = `powershell.exe -NoLogo -NoProfile -NonInteractive -InputFormat Text -EncodedCommand ${bootstrap}`;

/** A busy host must not take a late heartbeat for a lost connection, however short the timeout of the settings is. */
const silenceMsMin = 20 * secondMs;

/** By the first part of a FullyQualifiedErrorId: the scripts' own, then Hyper-V's. The others are CONFLICT. */
const errorCodes: ReadonlyMap<string, ErrorCode> = new Map([
  ['UNREACHABLE', 'UNREACHABLE'],
  ['NOT_FOUND', 'NOT_FOUND'],
  ['BUSY', 'BUSY'],
  ['InvalidState', 'BUSY'],
  ['ObjectInUse', 'BUSY'],
  ['Timeout', 'TIMEOUT'],
]);

/** The result of a script. Throws its error, or UNREACHABLE if the output has no answer. A login script may add lines. */
export const parseAnswer = (script: string, output: string): unknown => {
  let answer: { result?: unknown; error?: unknown; errorId?: unknown } | undefined;
  try {
    answer = JSON.parse(Buffer.from(/shoal:(\S+)\s*$/.exec(output)?.[1] ?? '', 'base64').toString());
  } catch {}
  if (answer?.result !== undefined) return answer.result;
  if (typeof answer?.error !== 'string' || typeof answer.errorId !== 'string')
    throw new ShoalError('UNREACHABLE', `Cannot run the script ${script}: PowerShell gave no answer`);
  const code = errorCodes.get(answer.errorId.split(',')[0] ?? '') ?? 'CONFLICT';
  throw new ShoalError(code, `Hyper-V refused ${script}: ${answer.error.slice(0, 500)}`);
};

export const openPowerShell = (timers: Timers, ssh: Ssh, settings: HyperVSettings): PowerShell => {
  const common = sourceOf('common');
  const silenceMs = Math.max(silenceMsMin, timeoutMsOf(settings));

  const start = (code: string, request: object, signal: AbortSignal): ChildProcessWithoutNullStreams => {
    const child = ssh.spawn(command, signal);
    const json = JSON.stringify({ ...request, root: settings.folder });
    child.stdin.write(`${silenceMs}\n${base64(code)}\n${base64(json)}\n`);
    let cancel: () => void;
    const beat = (): void => {
      child.stdin.write('\n');
      cancel = timers.after(silenceMs / 4, beat);
    };
    beat();
    return child.once('close', () => cancel());
  };

  return {
    async run<T>(script: Script, request: object, signal: AbortSignal): Promise<T> {
      const action = `run the script ${script}`;
      // A cmdlet that changes something returns only when its job has ended.
      using limit =
        script === 'usage' || script === 'states'
          ? deadline(`${action} on ${settings.address}`, timeoutMsOf(settings), signal, timers.after)
          : taskDeadline(timers, settings, action, signal);
      const child = start(`${common}\n${sourceOf(script)}`, request, limit.signal);
      return parseAnswer(script, await ssh.outputOf(child, limit.signal)) as T;
    },
    relay(name, signal) {
      const { stdin, stdout, stderr } = start(sourceOf('serial'), { name }, signal);
      stderr.resume();
      return {
        output: stdout,
        send: (bytes) => new Promise((sent) => stdin.write(`${bytes.toString('base64')}\n`, () => sent())),
      };
    },
  };
};
