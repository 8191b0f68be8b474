import { hostsForMember } from '../../../agent/compute/place/group-policy.ts';
import { itemOf } from '../../../agent/compute/quota/server-quota.ts';

/** A planted bug: the quota is read, and the server is then counted without a second look. */
export const checkThenCount = (state) => ({
  ...state,
  serverQuota: {
    ...state.serverQuota,
    async admit(server) {
      await state.serverQuota.preview([server]);
      await state.ledger.admit({ owner: server.projectId, kind: 'servers' }, itemOf(server), () => {});
    },
  },
});

/** A planted bug: a host is chosen from a read of the group, and used even if reserving it is refused. */
export const readThenPlace = (state) => ({
  ...state,
  groups: {
    ...state.groups,
    async reserve(server, hosts, attempt) {
      const group =
        server.groupId && (await state.groups.get({ projectId: server.projectId, id: server.groupId }));
      const [host] = group ? hostsForMember(group, server.id, hosts) : hosts;
      if (host) await state.groups.reserve(server, [host], attempt);
      return host;
    },
  },
});
