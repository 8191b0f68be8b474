/** A restore's report for people. */
import type { RestoreNote, RestoreReport } from '../../../proto/restore.ts';
import { MiB } from '../../../proto/units.ts';

/** Of each kind. The file has all. */
const notesShownMax = 50;

const titles: Readonly<Record<RestoreNote['kind'], string>> = {
  missing: 'Not in the backup',
  repaired: 'Repaired',
  changed: 'Changed for the new cluster',
};

/** Tenants choose names, so control characters must not reach the terminal. */
const lineOf = ({ type, id, name, text }: RestoreNote): string =>
  `  ${type} ${name === null ? id : `${name} (${id})`}: ${text}`.replace(/\p{Cc}/gu, '?');

export const reportText = ({
  backupId,
  backupAt,
  clusterName,
  counts,
  dataBytes,
  notes,
}: RestoreReport): string =>
  [
    `Restored backup ${backupId} of cluster ${clusterName}, from ${backupAt}`,
    Object.entries(counts)
      .map(([what, count]) => `${count} ${count === 1 ? what.slice(0, -1) : what}`)
      .join(', '),
    ...Object.entries(titles).flatMap(([kind, title]) => {
      const lines = notes.filter((note) => note.kind === kind).map(lineOf);
      const more = lines.length - notesShownMax;
      return lines.length > 0
        ? [`${title}:`, ...lines.slice(0, notesShownMax), ...(more > 0 ? [`  and ${more} more`] : [])]
        : [];
    }),
    `Keep the target available while its ${Math.ceil(dataBytes / MiB)} MiB arrive. \`shoal health\` shows the progress.`,
  ].join('\n');
