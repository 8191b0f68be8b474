import { readFile } from 'node:fs/promises';
import { type CheckResult, hostFinding } from '../../../proto/finding.ts';
import { unlessAbsent } from '../../base/absent.ts';
import type { Namespace } from './command.ts';

const fullShare = 0.8;

/** Each port is bounded, but many ports together can still fill the table of their namespace. */
export const connectionTableProblems = async ({ pid }: Namespace): Promise<CheckResult[]> => {
  const [statistics = '', maxText] = await Promise.all(
    [`/proc/${pid}/net/stat/nf_conntrack`, '/proc/sys/net/netfilter/nf_conntrack_max'].map((file) =>
      readFile(file, 'utf8').catch(unlessAbsent),
    ),
  );
  // The first column of each row after the heading, in hexadecimal.
  const [entries, max] = [Number.parseInt(statistics.split('\n')[1] ?? '', 16), Number(maxText)];
  return max > 0 && entries > max * fullShare
    ? [
        hostFinding(
          'CONNECTION_TABLE_FILLING',
          `Its servers use ${entries} of ${max} tracked connections. Raise the sysctl net.netfilter.nf_conntrack_max`,
        ),
      ]
    : [];
};
