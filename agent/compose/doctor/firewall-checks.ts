/** Tries the host's firewall on each bridge that its servers use. It needs no running agent. */
import { findSwitch } from '../../fabric/kernel.ts';
import type { BridgeCrossing } from '../../fabric/plan/paths.ts';
import { openState } from '../../fabric/state.ts';
import { droppedOnBridge, isDroppedOnBridge } from '../../fabric/system/bridge-firewall.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { type Check, fail, ok, warn } from './check.ts';

export const checkBridges = async ({ log }: Runtime, directory: string): Promise<Check[]> => {
  const switched = findSwitch(directory);
  if (!switched) return [];
  const check = (crossing: BridgeCrossing): Promise<Check> =>
    isDroppedOnBridge(switched, crossing, 'doctor').then(
      (isDropped) =>
        isDropped
          ? fail('bridge', droppedOnBridge(crossing))
          : ok('bridge', `Nothing drops servers' packets on their way to ${crossing.physicalNetwork}`),
      ({ message }: Error) => warn('bridge', `Cannot try ${crossing.bridge}: ${message.split('\n')[0]}`),
    );
  return openState(log, directory).then(
    ({ state }) => Promise.all((state.crossings ?? []).map(check)),
    ({ message }: Error) => [fail('bridge', message)],
  );
};
