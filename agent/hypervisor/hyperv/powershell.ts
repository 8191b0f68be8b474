/**
 * Runs the fixed scripts of `scripts/` in Windows PowerShell 5.1. No value is ever put into code or a command line: a
 * script reads it from `$request`. The command is the same whether the SSH server's shell is cmd.exe or PowerShell.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ErrorCode, ShoalError } from '../../../proto/error.ts';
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

export type RunScript = <T>(script: Script, request: object, signal: AbortSignal) => Promise<T>;

const sourceOf = (name: string): string =>
  readFileSync(join(import.meta.dirname, 'scripts', `${name}.ps1`), 'utf8');

const base64 = (text: string, encoding: BufferEncoding = 'utf8'): string =>
  Buffer.from(text, encoding).toString('base64');

export const commandOf = (script: 'bootstrap' | 'serial'): string => {
  const code = base64(sourceOf(script).replaceAll(/^#.*\n/gm, ''), 'utf16le');
  // The serial relay reads its input as bytes, and PowerShell must leave that alone.
  const input = script === 'serial' ? 'None' : 'Text';
  return `powershell.exe -NoLogo -NoProfile -NonInteractive -InputFormat ${input} -EncodedCommand ${code}`;
};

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

export const openPowerShell = (timers: Timers, ssh: Ssh, settings: HyperVSettings): RunScript => {
  const [command, common] = [commandOf('bootstrap'), sourceOf('common')];
  return async <T>(script: Script, request: object, signal: AbortSignal): Promise<T> => {
    const action = `run the script ${script}`;
    // A cmdlet that changes something returns only when its job has ended.
    using limit =
      script === 'usage' || script === 'states'
        ? deadline(`${action} on ${settings.address}`, timeoutMsOf(settings), signal, timers.after)
        : taskDeadline(timers, settings, action, signal);
    const lines = [`${common}\n${sourceOf(script)}`, JSON.stringify({ ...request, root: settings.folder })];
    const output = await ssh.run(command, `${lines.map((line) => base64(line)).join('\n')}\n`, limit.signal);
    return parseAnswer(script, output) as T;
  };
};
