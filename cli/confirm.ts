/** The question before a change that is hard to undo. */
import { openSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import { ReadStream } from 'node:tty';
import type { Command } from 'commander';
import { ShoalError } from '../proto/error.ts';
import { type Discard, discards } from '../proto/rest/discards.ts';
import { say } from './output.ts';

export const mustAsk = ({ yes }: { readonly yes?: true }): boolean =>
  process.stdin.isTTY && process.stderr.isTTY && !yes;

/** Standard input may have ended with a secret. */
export const openTerminal = (): { readonly input: NodeJS.ReadableStream } & Disposable => {
  const own = process.stdin.readableEnded ? new ReadStream(openSync('/dev/tty', 'r')) : undefined;
  return { input: own ?? process.stdin, [Symbol.dispose]: () => own?.destroy() };
};

/** Throws ABORTED unless the user agrees. */
export const confirm = async (question: string, done: 'deleted' | 'changed'): Promise<void> => {
  using opened = openTerminal();
  const terminal = createInterface({ input: opened.input, output: process.stderr });
  const answer = await terminal.question(`${question} [y/N] `).catch(() => '');
  terminal.close();
  if (!/^y(es)?$/i.test(answer.trim())) throw new ShoalError('ABORTED', `Nothing was ${done}`);
};

export const withYes = (command: Command): Command => command.option('--yes', 'do not ask in a terminal');

/** In a terminal, says what the request would discard and asks. Call it before any change. Throws ABORTED. */
export const askFirst = async (command: Command, discard: Discard, question: string): Promise<void> => {
  if (!mustAsk(command.opts())) return;
  say(discards[discard]);
  await confirm(question, question.startsWith('Delete') ? 'deleted' : 'changed');
};
