/** One file or object, or the listing of a folder, from a backup or a restore point. */
import { type Static, Type } from 'typebox';
import type { CopyResult } from '../../copy-result.ts';
import { route } from '../route.ts';
import { BackupChoice, ItemKind } from './backup-restore.ts';

const Name = Type.String({ minLength: 1, maxLength: 256 });
const Strict = { additionalProperties: false } as const;

const FileRequest = Type.Object({
  /** A path as the guest sees it, or an object's name. */
  path: Type.String({ maxLength: 1_024, pattern: '^[^\\x00]*$' }),
  /** List the folder at `path`. */
  list: Type.Optional(Type.Boolean()),
  /** Such as `/dev/sda2`. `path` then starts at the top of this file system. */
  filesystem: Type.Optional(Name),
});
export type FileRequest = Static<typeof FileRequest>;

export interface FolderEntry {
  readonly name: string;
  readonly type: 'file' | 'folder' | 'link' | 'special';
  /** Only of files, and not of Swift's dynamic large objects. */
  readonly sizeBytes: number | null;
  readonly modifiedAtMs: number | null;
}

/** An answer has notes, and either entries or `file` and its data. It is complete only if it has `end`. */
export type FileMessage =
  | { readonly note: string }
  | { readonly entry: FolderEntry }
  | { readonly file: { readonly sizeBytes: number } }
  /** An agent before 0.12.0 gives no result. */
  | { readonly end: true; readonly result?: CopyResult };

const pointRoute = <Plural extends 'servers' | 'volumes'>(plural: Plural, noun: string) =>
  route({
    api: 'cluster',
    name: `get${noun}PointFile`,
    method: 'POST',
    path: `/v1/${plural}/:id/restore-point-file`,
    policy: 'member',
    /** `at` selects the point as a rewind's `to` does. Default: the newest. */
    body: Type.Object({ ...FileRequest.properties, at: Type.Optional(Name) }, Strict),
    status: 200,
  });

/** Each answer is a stream of frames: see `proto/disk-stream.ts`. */
export const savedFileRoutes = {
  server: pointRoute('servers', 'Server'),
  volume: pointRoute('volumes', 'Volume'),
  /** The handler checks the role, because an admin's token may have no project. */
  backup: route({
    api: 'cluster',
    name: 'getBackupFile',
    method: 'POST',
    path: '/v1/backup-file',
    policy: 'token',
    body: Type.Object(
      { ...BackupChoice.properties, ...FileRequest.properties, kind: ItemKind, name: Name },
      Strict,
    ),
    status: 200,
  }),
} as const;
