import test from 'ava';
import { RestoreDraft } from '../../agent/flow/restore-draft.ts';
import { backups, snapshots, volumes } from '../../agent/volume/model/collections.ts';
import { volumeRepairs } from '../../agent/volume/restore-records.ts';

const archiveIn = (container) => ({ folder: { projectId: 'p1', container } });
const backup = { id: 'b', status: 'available', parentId: null, container: 'c', archive: archiveIn('c') };
const silent = /^$/;

/** `changes` is null for a record that is dropped. The cloud's backup also has the volume `v` and two volume backups. */
const check = (t, kind, saved, facts, changes, note) => {
  const draft = new RestoreDraft({ clock: { wallMs: () => 9 } });
  draft.set(volumes.table, 'shard', 'v', {});
  for (const status of ['available', 'error'])
    draft.set(backups.table, 'shard', status, { ...backup, id: status, status });
  const { prepare } = volumeRepairs(draft, facts).find((each) => each.kind === kind);
  t.deepEqual(prepare(saved) ?? null, changes && { ...saved, ...changes });
  t.regex(draft.notes.map((each) => `${each.kind} ${each.type}: ${each.text}`).join(), note);
};

test('a restored volume agrees with its saved disk and with the restored servers', (t) => {
  const disk = { diskId: 'd', sizeGib: 1 };
  const volume = { id: 'v', ...disk, state: null, attachment: null, transfer: { id: 't' } };
  const server = { id: 'a', serverId: 's' };
  const held = (atMs) => ({
    attachment: {
      ...server,
      owner: 'compute',
      status: 'attached',
      hostName: null,
      createdAtMs: atMs,
      attachedAtMs: atMs,
    },
    transfer: null,
  });
  const changed = /^repaired volume: It was being changed/;
  for (const [fields, changes, note, attachment] of [
    [{}, {}, silent],
    [{ state: 'error_extending' }, {}, silent],
    [{ state: 'uploading' }, { state: null }, changed],
    [{ diskId: 'newer' }, disk, changed],
    [{ sizeGib: 2 }, disk, changed],
    [{ attachment: { owner: 'client' }, transfer: null }, {}, silent],
    [held(1), { attachment: null }, /^repaired volume: Detached/],
    [held(1), {}, silent, server],
    [{}, held(9), /^repaired volume: Attached to server s/, server],
  ])
    check(
      t,
      volumes,
      { ...volume, ...fields },
      { diskOf: () => disk, attachmentOf: () => attachment },
      changes,
      note,
    );
  const lost = { state: 'error', diskId: null, transfer: null };
  check(t, volumes, volume, { diskOf() {} }, lost, /^missing volume: .*none of its data/);
});

test('a restored snapshot without data is in error, or is dropped if its volume is gone too', (t) => {
  for (const [status, volumeId, ref, changes, note] of [
    ['creating', 'gone', 'r', { status: 'available', ref: 'r' }, silent],
    ['available', 'v', undefined, { status: 'error', ref: null }, /^missing snapshot: .*none of its data/],
    ['error', 'v', undefined, { ref: null }, silent],
    ['available', 'gone', undefined, null, /^missing snapshot: Dropped/],
  ])
    check(t, snapshots, { id: 's', status, volumeId }, { refOf: () => ref }, changes, note);
});

test('a restored volume backup is available only with the objects of its whole chain', (t) => {
  const facts = { hasBucket: (project, name) => project === 'p1' && name === 'c' };
  const failed = { status: 'error', archive: null, parentId: null };
  const failReason = 'The backup of the cloud lacks its objects, in the container c.';
  for (const fields of [{}, { status: 'restoring' }, { parentId: 'available' }])
    check(t, backups, { ...backup, ...fields }, facts, { status: 'available' }, silent);
  check(t, backups, { ...backup, status: 'error' }, facts, failed, silent);
  for (const fields of [
    { status: 'deleting' },
    { archive: null },
    { archive: archiveIn('gone') },
    { parentId: 'error' },
    { parentId: 'gone' },
  ])
    check(
      t,
      backups,
      { ...backup, ...fields },
      facts,
      { ...failed, failReason },
      /^missing volume backup: .*in error/,
    );
});
