/** Servers placed by all agents of a simulated cluster at once. Fails if a target is missed. */
import { simulatePlacement } from '../compute/place/simulation.ts';
import { sized } from './size.ts';
import { printTable, round } from './table.ts';

const claimsPerServerMax = 1.5;

export const benchPlacement = async (): Promise<void> => {
  const size = sized({ hosts: 1_000, servers: 100_000 }, { hosts: 20, servers: 400 });
  const outcome = await simulatePlacement({ ...size, fill: sized(0.95, 0.8), sizes: [1, 2, 4], seed: 1 });
  const { unplaced, claimsPerServer, claimsMax, overcommittedHosts } = outcome;
  printTable(
    [`${size.servers} servers on ${size.hosts} hosts`, 'measured', 'goal'],
    [
      ['servers without a host', unplaced, '0'],
      ['overcommitted hosts', overcommittedHosts, '0'],
      ['claims per server', round(claimsPerServer), `< ${claimsPerServerMax}`],
      ['most claims for one server', claimsMax, ''],
    ],
  );
  if (unplaced > 0 || overcommittedHosts > 0 || claimsPerServer >= claimsPerServerMax) process.exitCode = 1;
};
