/** When a server last booted from a backup. */

import { type CopyResult, sectionsOf } from '../../../../proto/copy-result.ts';
import type { ShownDrill } from '../../../../proto/rest/cluster/backup-drill.ts';
import { drillResult } from '../../../../proto/restore-result.ts';
import { cluster } from '../api.ts';
import { resultBanners } from '../backups/result.ts';
import { type Action, buttons } from '../ui/action.ts';
import { openNotice } from '../ui/dialog.ts';
import { duration, timeAgo } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { badge, lines, twoLines } from '../ui/parts.ts';

const screenshotAction = ({ serverId: server, name, target }: ShownDrill): Action => ({
  label: 'Screenshot',
  async run() {
    const query = target === null ? {} : { target };
    const { png } = await cluster.call('GET /backup/drills/:server/screenshot', { server, query });
    openNotice(
      `Last drill of ${name}`,
      html`<img src="data:image/png;base64,${png}" alt="The screen of the copy" style=${{ maxWidth: '100%' }} />`,
    );
  },
});

const resultAction = ({ name }: ShownDrill, result: CopyResult): Action => ({
  label: 'Result',
  when: sectionsOf(result).length > 0,
  run: () => openNotice(`Last drill of ${name}`, resultBanners(result)),
});

const drillFacts = (drill: ShownDrill): Children => {
  const { result, bootedAtMs, postponedBecause } = drill;
  const takenMs = (result?.restoreMs ?? 0) + (result?.bootMs ?? 0);
  const sentences = [
    result &&
      (result.status === 'passed' ? `${result.reason} after ${duration(takenMs / 1_000)}` : result.reason),
    postponedBecause && `Postponed: ${postponedBecause}`,
  ];
  return [
    twoLines(
      html`${bootedAtMs === null ? 'Never' : timeAgo(bootedAtMs)}
        ${' '}${result?.status === 'failed' && badge('Last drill failed', 'bad')}
        ${result?.status === 'unchecked' && badge('Not checked')}`,
      sentences.filter(Boolean).join('. '),
    ),
    result &&
      buttons([
        resultAction(drill, drillResult(result)),
        { ...screenshotAction(drill), when: result.hasScreenshot },
      ]),
  ];
};

/** One entry for each target that has had a drill. Nothing in a cloud without backups. */
export const lastDrills = (drills: readonly ShownDrill[] = []): Children => {
  const tried = drills.filter(({ result, postponedBecause }) => result || postponedBecause);
  return drills.length > 0 && (tried.length > 0 ? lines(tried.map(drillFacts)) : 'Never');
};
