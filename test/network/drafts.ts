/** The records of networks and load balancers as a backup has them, and their copy into a project without a job. */

import { balancerKinds } from '../../agent/balancer/collections.ts';
import { restoreBalancers } from '../../agent/balancer/restore-project.ts';
import { RecordCopy } from '../../agent/flow/copy-records.ts';
import { RestoreDraft } from '../../agent/flow/restore-draft.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { networkKinds } from '../../agent/network/model/collections.ts';
import { restoreTopology } from '../../agent/network/restore/restore-topology.ts';
import { openNetworkRestore } from '../../agent/network/restore/saved-network.ts';
import { shardOf } from '../../agent/table/transaction/keys.ts';
import { isRevivedNote } from '../../proto/copy-result.ts';
import { withoutIds } from './requests.ts';

export const kinds = [...networkKinds, ...balancerKinds];

export const draftOf = async (
  { store, runtime },
  isSaved = (row, kind) => row.projectId === 'a' || kind.isPublic?.(row),
) => {
  const draft = new RestoreDraft(runtime);
  for (const kind of kinds)
    for (const row of await kind.all(store.reader()))
      if (isSaved(row, kind)) draft.set(kind.table, shardOf(row.id), row.id, row);
  return draft;
};

/** From project a. `run` resolves with a line for each item that does not simply exist. */
export const copyInto = ({ store }, draft, projectId, settings = {}) => {
  const [ids, lines, revived] = [new Map(), [], []];
  const restoring = {
    projectId,
    isHome: projectId === 'a',
    isAdmin: false,
    ...settings,
    copyOf: async (id) => ids.get(id),
    idFor: async (id) => ids.get(id) ?? ids.set(id, crypto.randomUUID()).get(id),
    async item(kind, { name }, work) {
      const outcome = await work().catch(({ message }) => ({ status: 'failed', notes: [message] }));
      const [{ status }, notes] = [outcome, outcome.notes.filter((note) => !isRevivedNote(note))];
      revived.push(...outcome.notes.filter(isRevivedNote));
      const title = [status, kind, name].filter(Boolean).join(' ');
      if (status !== 'exists' || notes.length > 0)
        lines.push(title, ...notes.map((note) => `- ${withoutIds(note)}`));
      return outcome;
    },
  };
  const records = new RecordCopy({ draft, projectId: 'a', kinds }, { restoring, stores: { network: store } });
  const work = openNetworkRestore({ network: store, formats: fixedFormats() }, records);
  return {
    work,
    /** The notes on access that has come back, which `run` leaves out. */
    revived,
    idOf: ({ id }) => ids.get(id),
    async run() {
      await restoreTopology(work);
      await restoreBalancers(work);
      return lines.splice(0);
    },
  };
};
