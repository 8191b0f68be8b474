/** What `shoal backup get`, `server point get` and `volume point get` share. */

import type { Command } from 'commander';
import { requireComplete } from '../../proto/copy-result.ts';
import { ShoalError } from '../../proto/error.ts';
import type { FileRequest, FolderEntry } from '../../proto/rest/cluster/saved-file.ts';
import { type Ask, receive, receiveFile } from '../backup/receive-file.ts';
import { bytes, type Column, printList, printOne, say, streamedOutput } from '../output.ts';
import { settingsOf } from './options.ts';

const columns: readonly Column<FolderEntry>[] = [
  { title: 'TYPE', value: ({ type }) => type },
  { title: 'SIZE', value: ({ sizeBytes }) => (sizeBytes === null ? null : bytes(sizeBytes)), right: true },
  {
    title: 'MODIFIED',
    value: ({ modifiedAtMs }) => new Date(modifiedAtMs ?? Number.NaN).toJSON()?.replace(/\.\d+/, ''),
  },
  { title: 'NAME', value: ({ name }) => name },
];

const print = (data: Uint8Array): Promise<unknown> =>
  new Promise((resolve) => streamedOutput().write(data, resolve));

/** `command` has one argument so far: the name of what holds the file. */
export const getsFile = (
  command: Command,
  noun: 'server' | 'volume' | 'bucket',
  send: (name: string, request: FileRequest, signal: AbortSignal) => Promise<Response>,
): void => {
  if (noun !== 'bucket')
    command.option('--filesystem <device>', 'look only in this file system, as --list names it');
  command
    .argument('[path]')
    .argument('[file]')
    .option('--list', 'list the folder at PATH instead (default: the top)')
    .action(
      async (name: string, given: string | undefined, file: string | undefined, options: FileRequest) => {
        const { format } = settingsOf(command);
        const { list = false, filesystem } = options;
        const path = given ?? '';
        if (list && file !== undefined)
          throw new ShoalError('BAD_REQUEST', '--list takes one path, and writes no file');
        if (!list && file === undefined && /(^|\/)\.{0,2}$/.test(path))
          throw new ShoalError('BAD_REQUEST', 'Give the path of a file, or list a folder with --list');
        const ask: Ask = (signal) =>
          send(name, { path, list, ...(filesystem !== undefined && { filesystem }) }, signal);
        if (list) {
          const { entries, result } = await receive(ask, print);
          printList(format, entries, columns);
          return requireComplete(result, 'The list may be incomplete. Another backup may have the rest');
        }
        if (file === '-') return void (await receive(ask, print));
        const written = await receiveFile(ask, path, file ?? '.');
        if (format === 'json') printOne(format, written);
        else say(`Wrote ${JSON.stringify(written.file)} (${bytes(written.sizeBytes)}).`);
      },
    );
};
