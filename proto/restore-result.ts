/** The results of a restore into a running cluster, of a whole cloud's, and of a drill. */
import { type Copied, type CopyResult, missingNote, printable, resultOf } from './copy-result.ts';
import type { DrillResult } from './rest/cluster/backup-drill.ts';
import type { RestoredItem, ShownRestore } from './rest/cluster/backup-restore.ts';
import type { RestoreNote, RestoreReport } from './restore.ts';

export const copiedItem = ({ kind, id, name, status, notes = [] }: RestoredItem): Copied => ({
  countsAs: status === 'restored' ? kind : undefined,
  subject: `${kind} ${name || id}`,
  notes: status === 'failed' ? [missingNote(notes.join(' '))] : notes,
});

const nothingRestored = 'Nothing was restored. A restore overwrites nothing that exists.';

/** As far as it has come. */
export const restoreResult = ({
  items = [],
  status,
  error,
}: Pick<ShownRestore, 'items' | 'status' | 'error'>): CopyResult => {
  const isIdle =
    ['succeeded', 'incomplete'].includes(status) && items.every((item) => item.status !== 'restored');
  const isUnlisted = error && !items.some(({ notes }) => notes.includes(error.message));
  const result = resultOf([
    { notes: isIdle ? [nothingRestored] : isUnlisted ? [missingNote(error.message)] : [] },
    ...items.map(copiedItem),
  ]);
  return { ...result, isComplete: result.isComplete && status === 'succeeded' };
};

export const subjectOf = ({ type, id, name }: RestoreNote): string =>
  printable(`${type} ${name === null ? id : `${name} (${id})`}`);

export const isLoss = ({ kind, isLeftOut }: RestoreNote): boolean =>
  kind === 'damaged' || (kind === 'missing' && !isLeftOut);

const labelled = (note: RestoreNote): string => (isLoss(note) ? missingNote(note.text) : note.text);

export const reportResult = (
  { counts, notes }: Pick<RestoreReport, 'counts' | 'notes'>,
  accessNotes: readonly string[],
): CopyResult => {
  const wholeOf = (type: string, count: number): number => {
    const harmed = new Set(notes.flatMap((note) => (note.type === type && isLoss(note) ? note.id : [])));
    return Math.max(0, count - harmed.size);
  };
  const whole = Object.entries(counts).map(([plural, count]) => {
    const type = plural.slice(0, -1);
    return [type, wholeOf(type, count)] as const;
  });
  return {
    ...resultOf([
      ...notes.map((note) => ({ subject: subjectOf(note), notes: [labelled(note)] })),
      { notes: accessNotes },
    ]),
    whole: Object.fromEntries(whole.filter(([, count]) => count > 0)),
  };
};

/** A drill's record has the lists of its restore, if that has ended. Its status is decided after them. */
export const drillResult = ({
  status,
  reason,
  whole = {},
  missing = [],
  changed = [],
  access = [],
}: DrillResult): CopyResult => ({
  isComplete: status === 'passed',
  whole,
  missing: status === 'failed' && missing.length === 0 ? [reason] : missing,
  changed,
  access,
});
