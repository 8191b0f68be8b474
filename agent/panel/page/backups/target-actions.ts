/** What can be done with a backup target. */
import { discards } from '../../../../proto/rest/discards.ts';
import { cluster } from '../api.ts';
import { href, navigate } from '../router.ts';
import { type Action, destructive } from '../ui/action.ts';
import { confirm } from '../ui/form.ts';
import { runningOf, type Target } from './backup.ts';
import { changeTarget, openCredentials, openEdit } from './target-forms.ts';

export const mainActions = (target: Target): Action[] => {
  const body = { target: target.name };
  return [
    {
      label: 'Back up now',
      role: 'operator',
      isPrimary: true,
      when: !target.isReadOnly && !runningOf(target),
      run: () => cluster.call('POST /backup-runs', { body }),
    },
    destructive(
      'Stop',
      `the backup to ${target.name}`,
      'This run makes no backup. The earlier backups stay.',
      () => cluster.call('POST /backup-runs/cancel', { body }),
      { role: 'operator', when: !!runningOf(target) },
    ),
    { label: 'Edit', run: () => openEdit(target) },
  ];
};

export const exposureText = ({ exposedTo = [] }: Target): string =>
  `Removed hosts (${exposedTo.join(', ')}) know its recovery key, and could read the cluster's new keys in a backup.`;

export const otherActions = (target: Target): Action[] => {
  const { name, url, isPaused, exposedTo } = target;
  const resume = (): Promise<void> => changeTarget(target, { isPaused: false });
  return [
    { label: 'Change credentials', when: /^s3:/i.test(url), run: () => openCredentials(target) },
    { label: 'Pause', when: !isPaused, run: () => changeTarget(target, { isPaused: true }) },
    {
      label: 'Resume',
      when: isPaused,
      run: exposedTo ? () => confirm('Resume', name, exposureText(target), resume) : resume,
    },
    destructive('Remove', name, discards['cluster.removeBackupTarget'], async () => {
      await cluster.call('DELETE /backup/targets/:target', { target: name });
      navigate(href('backup-targets'));
    }),
  ];
};
