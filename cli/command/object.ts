/** shoal object put|get|list|delete. */

import { statSync } from 'node:fs';
import { basename } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { Command } from 'commander';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { askFirst, mustAsk, withYes } from '../confirm.ts';
import { mayOverwrite } from '../object/overwrite.ts';
import {
  accountOf,
  type Counter,
  containerAt,
  getObject,
  listObjects,
  objectAt,
  putFile,
  saveBody,
} from '../object/store.ts';
import { deleteTree, getTree, putTree, type Summary } from '../object/tree.ts';
import { bytes, type Format, printList, printOne, say, streamedOutput } from '../output.ts';
import { isStandardOutput } from '../output-file.ts';
import { progressLine } from '../progress.ts';
import { settingsOf } from './options.ts';
import { verb } from './verbs.ts';

/** Resolves with the bytes that were counted. */
const withProgress = async (
  label: string,
  totalBytes: number,
  transfer: (count: Counter) => Promise<void>,
): Promise<number> => {
  using line = progressLine(label);
  let done = 0;
  await transfer((more) => {
    done += more;
    line.show(done, totalBytes);
  });
  return done;
};

const putOne = async (api: Client, container: string, file: string, name: string): Promise<object> => {
  const found = statSync(file, { throwIfNoEntry: false });
  if (!found?.isFile())
    throw new ShoalError(
      'NOT_FOUND',
      `Cannot put "${file}": it is not a file${found?.isDirectory() ? '. Add --recursive' : ''}`,
    );
  const put = () =>
    withProgress(file, found.size, (count) => putFile(api, objectAt(api, container, name), file, count));
  const sentBytes = await put().catch(async (error) => {
    if (!hasCode(error, 'NOT_FOUND')) throw error;
    await api.object.call('PUT /:account/:container', containerAt(api, container));
    return put();
  });
  return { container, name, file, bytes: sentBytes };
};

const getOne = async (
  api: Client,
  container: string,
  name: string,
  file: string,
): Promise<object | undefined> => {
  const response = await getObject(api, container, name);
  if (file === '-') return void (await pipeline(response.body ?? [], streamedOutput(), { end: false }));
  const savedBytes = await withProgress(file, Number(response.headers.get('content-length')), (count) =>
    saveBody(response, file, count),
  );
  return isStandardOutput(file) ? undefined : { container, name, file, bytes: savedBytes };
};

/** For people, a single transfer succeeds silently. */
const reportOne = (format: Format, result: object | undefined): void => {
  if (format === 'json' && result) printOne(format, { ...result });
};

const report = (format: Format, action: string, summary: Summary): void => {
  const { done, unchanged, failed } = summary;
  if (format === 'json') printOne(format, { ...summary });
  else
    say(
      `${action} ${done} object${done === 1 ? '' : 's'}, ${bytes(summary.bytes)}${unchanged ? `; ${unchanged} unchanged` : ''}`,
    );
  if (failed > 0)
    throw new ShoalError('CONFLICT', `Skipped ${failed} of ${done + unchanged + failed} objects`);
};

type Options = { readonly recursive?: true };

export const objectCommands = (program: Command): void => {
  const object = program.command('object').description('upload, download and list objects');

  withYes(verb(object, 'put <container> <file> [name]', 'upload a file, creating the container if needed'))
    .option('-r, --recursive', 'upload all files in the folder FILE, under the prefix NAME')
    .action(
      async (
        container: string,
        file: string,
        name: string | undefined,
        { recursive }: Options,
        command: Command,
      ) => {
        const { client, format } = settingsOf(command);
        const api = await client();
        const target = name ?? (recursive ? '' : basename(file));
        if (mustAsk(command.opts()) && (await mayOverwrite(api, container, target, recursive === true)))
          await askFirst(
            command,
            'object.putObject',
            `Replace ${recursive ? 'the objects that differ under ' : ''}${JSON.stringify(`${container}/${target}`)}?`,
          );
        if (recursive) report(format, 'Uploaded', await putTree(api, container, file, target));
        else reportOne(format, await putOne(api, container, file, target));
      },
    );

  verb(object, 'get <container> [name] [file]', 'download an object to a file, or to standard output with -')
    .option(
      '-r, --recursive',
      'download all objects under the prefix NAME ("" for all) into the folder FILE (default: .)',
    )
    .action(
      async (
        container: string,
        name: string | undefined,
        file: string | undefined,
        { recursive }: Options,
        command: Command,
      ) => {
        const { client, format } = settingsOf(command);
        if (recursive)
          report(format, 'Downloaded', await getTree(await client(), container, name ?? '', file ?? '.'));
        else if (name === undefined)
          throw new ShoalError('BAD_REQUEST', 'Give the name of an object, or --recursive');
        else reportOne(format, await getOne(await client(), container, name, file ?? basename(name)));
      },
    );

  verb(object, 'list [container]', 'list the containers, or the objects in one')
    .option('--prefix <text>', 'list only names with this prefix')
    .action(async (container: string | undefined, { prefix }: { prefix?: string }, command: Command) => {
      const { client, format } = settingsOf(command);
      const api = await client();
      if (container === undefined)
        return printList(
          format,
          await api.object.list('GET /:account', { ...accountOf(api), query: { prefix } }),
          [
            { title: 'CONTAINER', value: (row) => row.name },
            { title: 'OBJECTS', value: (row) => row.count, right: true },
            { title: 'SIZE', value: (row) => bytes(row.bytes), right: true },
          ],
        );
      printList(format, await listObjects(api, container, prefix), [
        { title: 'NAME', value: (row) => row.name },
        { title: 'SIZE', value: (row) => bytes(row.bytes), right: true },
        { title: 'MODIFIED', value: (row) => row.last_modified },
        { title: 'MD5', value: (row) => row.hash },
      ]);
    });

  withYes(verb(object, 'delete <container> [name]', 'delete an object, or an empty container'))
    .option('-r, --recursive', 'delete all objects under the prefix NAME; without NAME, the whole container')
    .action(async (container: string, name: string | undefined, { recursive }: Options, command: Command) => {
      const { client, format } = settingsOf(command);
      const api = await client();
      // Refuses an empty name, which is more likely an unset variable than a wish to delete everything.
      const at = name === undefined ? undefined : objectAt(api, container, name);
      const what = JSON.stringify(at ? `${container}/${name}` : container);
      if (recursive || at)
        await askFirst(
          command,
          'object.deleteObject',
          `Delete ${recursive ? 'all objects under ' : ''}${what}?`,
        );
      if (recursive) report(format, 'Deleted', await deleteTree(api, container, name ?? ''));
      if (!at) await api.object.call('DELETE /:account/:container', containerAt(api, container));
      else if (!recursive) await api.object.call('DELETE /:account/:container/*', at);
      if (!recursive) reportOne(format, { container, name });
    });
};
