/** Refuses the reboots, upgrades and stops after which a host would stay locked. */
import { Type } from 'typebox';
import { isTransient, ShoalError } from '../../../proto/error.ts';
import { parseMessage } from '../../../proto/message/chunk.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Member } from '../../membership/port.ts';
import type { AskParts } from '../ask-host.ts';
import type { Installation } from '../rollout/installation.ts';
import { checkMsMax, lockedText, type Unlock } from './open-unlock.ts';

const method = 'cluster.unlock.check';
const Reasons = Type.Array(Type.String());

/** Asks before a rollout begins, and again just before this host reboots. */
export const guardInstallation = (installation: Installation, unlock: Unlock): Installation => {
  const whyLocked = async (): Promise<string[]> => {
    const { reboot } = await unlock.check();
    return reboot.length > 0 ? [lockedText(reboot)] : [];
  };
  return {
    ...installation,
    blockers: async (facts) => (await Promise.all([installation.blockers(facts), whyLocked()])).flat(),
    async reboot() {
      const [why] = await whyLocked();
      if (why) throw new ShoalError('CONFLICT', why);
      return installation.reboot();
    },
  };
};

/** The function throws CONFLICT. A host that does not answer is no reason, because a stop leaves it on. */
export const guardColdStart = ({ rpc, members }: AskParts, unlock: Unlock): (() => Promise<void>) => {
  rpc.handle(method, async () => {
    const { reboot, coldStart } = await unlock.check();
    return [...reboot, ...coldStart];
  });
  const ask = async ({ hostId, name }: Member): Promise<string> => {
    const answer = await rpc
      .request(hostId, method, null, { timeoutMs: checkMsMax + secondMs })
      .catch((error: unknown) =>
        isTransient(error, { also: ['NOT_IMPLEMENTED'] })
          ? []
          : [`its check has failed: ${(error as Error).message}`],
      );
    const reasons = parseMessage('reasons', Reasons, answer);
    return reasons.length > 0 ? `\n  ${name}: ${lockedText(reasons)}` : '';
  };
  return async () => {
    const encrypted = members
      .list()
      .filter(({ hostId, vitals }) => vitals?.encryption && members.isReachable(hostId));
    const lines = (await Promise.all(encrypted.map(ask))).sort().join('');
    if (lines)
      throw new ShoalError(
        'CONFLICT',
        `Cannot stop the cluster:${lines}\nWith --force it stops, and may need the passphrase to start`,
      );
  };
};
