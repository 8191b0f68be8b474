/** nftables lists rules in other words than it is given them, so a load is followed by a listing to compare with later. */
import { hash } from 'node:crypto';
import { run } from '../../base/command.ts';
import type { Check } from './checks.ts';
import { inside, type Namespace } from './command.ts';

export const listTable = (name: string): string => `nft --stateless list table ${name}`;

/** Runs `script` as one transaction. Resolves with the check that the `listings` are still as it left them. */
export const loadTables = async (
  namespace: Namespace | undefined,
  script: readonly string[],
  listings: readonly string[],
): Promise<Check> => {
  const command = [...listings, 'true'].join('; ');
  const load = ['sh', '-c', `cat | nft -f - || exit; ${command}`];
  const digest = hash('sha256', await run(namespace ? inside(namespace, load) : load, script));
  return { command, isRight: (output) => hash('sha256', output) === digest };
};
