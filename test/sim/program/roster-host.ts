/** A host with the agent's roster, its votes and membership. */
import { openMembers } from '../../../agent/membership/members.ts';
import { loopbackSettings } from '../../../agent/membership/settings.ts';
import { startHello } from '../../../agent/peer/discovery/hello.ts';
import { openRoster } from '../../../agent/peer/roster/roster.ts';
import { careForRoster } from '../../../agent/peer/roster/roster-care.ts';
import { rosterChanges } from '../../../agent/peer/roster/roster-changes.ts';
import { rosterVotes } from '../../../agent/peer/roster/roster-vote.ts';
import { rosterVoterChoice } from '../../../agent/ring/roster-voters.ts';
import { fakeSigner } from '../../fake/signer.ts';
import { simKeyValue } from '../key-value.ts';
import { simPeer } from '../peer.ts';
import { shellRuntime } from '../shell-runtime.ts';
import { cardOf } from './layout-host.ts';

export const rosterHost = (host, { everyone, key, clusterId, stored, zone, formats, isGone, learned }) => {
  const { rpc, gossip, handleMessage } = simPeer(host, everyone);
  const runtime = shellRuntime(host);
  const self = host.id;
  const files = {
    read: async () => stored.get(self),
    async write(_path, content) {
      await runtime.timers.sleep(host.random.between(0.5, 20));
      stored.set(self, Buffer.from(content));
    },
  };
  const program = { handleMessage, roster: undefined };

  const open = async () => {
    const roster = await openRoster({ runtime, self }, { directory: '/', files, clusterId });
    roster.onChange(learned);
    const connected = () => roster.list().flatMap(({ hostId }) => (hostId === self ? [] : hostId));
    const hello = startHello({
      runtime,
      rpc,
      gossip,
      roster,
      isGone,
      book: { set() {} },
      connections: { connected, onConnect() {} },
      addresses: () => ({ peer: [] }),
    });
    const votes = rosterVotes({ runtime, rpc, key, roster, differs: hello.compare, isGone });
    const members = await openMembers(
      { runtime, rpc, gossip, roster, signer: fakeSigner(self), keyValue: simKeyValue(host) },
      { card: cardOf(self, zone), swim: loopbackSettings },
    );
    const choice = rosterVoterChoice(members, formats);
    careForRoster({ runtime, self, roster, votes, isGone, choice: () => choice });
    program.roster = { ...roster, ...rosterChanges({ roster, votes }) };
  };
  host.world.wake();
  open().catch(host.world.fail);
  return program;
};
