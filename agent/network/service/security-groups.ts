/** Security groups, for Compute's proxy. */
import { conflict, notFound } from '../errors.ts';
import { getOwned, getRule } from '../model/access.ts';
import { ports, rules, securityGroups } from '../model/collections.ts';
import type { Caller, Network, SecurityGroupDetails } from '../port.ts';
import type { SecurityGroupRecord } from '../records.ts';
import { updatePort } from '../resources/ports.ts';
import { createRule, deleteRule } from '../resources/rules.ts';
import {
  createSecurityGroup,
  deleteSecurityGroup,
  ensureDefaultGroup,
  prepareGroupListing,
  updateSecurityGroup,
} from '../resources/security-groups.ts';
import type { Store, Transaction } from '../store/port.ts';

export const findGroupId = async (tx: Transaction, projectId: string, nameOrId: string): Promise<string> => {
  if (nameOrId === 'default') return ensureDefaultGroup(tx, projectId);
  const groups = await securityGroups.find(tx, 'project', projectId);
  if (groups.some(({ id }) => id === nameOrId)) return nameOrId;
  const [group, another] = groups.filter(({ name }) => name === nameOrId);
  if (!group)
    throw notFound('SecurityGroupNotFound', `Security group ${nameOrId} not found for project ${projectId}.`);
  if (another) throw conflict('NoUniqueMatch', `Several security groups are named ${nameOrId}. Use an id.`);
  return group.id;
};

export const openSecurityGroups = (store: Store): Network['securityGroups'] => {
  const change = <Result>(caller: Caller, work: (tx: Transaction) => Promise<Result>): Promise<Result> =>
    store.transact(caller.projectId, work);
  const withRules = async (group: SecurityGroupRecord): Promise<SecurityGroupDetails> => ({
    ...group,
    rules: await rules.find(store.reader(), 'group', group.id),
  });

  return {
    async list(caller, allProjects) {
      await prepareGroupListing(store, caller.projectId);
      const groups = await (allProjects && caller.isAdmin
        ? securityGroups.all(store.reader())
        : securityGroups.find(store.reader(), 'project', caller.projectId));
      return Promise.all(groups.map(withRules));
    },
    get: (caller, id) => getOwned(store.reader(), caller, securityGroups, id).then(withRules),
    create: (caller, text) => change(caller, (tx) => createSecurityGroup(tx, caller, text)).then(withRules),
    update: (caller, id, text) =>
      change(caller, async (tx) =>
        updateSecurityGroup(tx, caller, await getOwned(tx, caller, securityGroups, id), text),
      ).then(withRules),
    delete: (caller, id) =>
      change(caller, async (tx) =>
        deleteSecurityGroup(tx, await getOwned(tx, caller, securityGroups, id), caller),
      ),
    createRule: (caller, rule) =>
      change(caller, (tx) =>
        createRule(tx, caller, {
          security_group_id: rule.groupId,
          direction: 'ingress',
          ethertype: rule.remoteCidr?.includes(':') ? 'IPv6' : 'IPv4',
          protocol: rule.protocol,
          port_range_min: rule.portMin,
          port_range_max: rule.portMax,
          remote_ip_prefix: rule.remoteCidr,
          remote_group_id: rule.remoteGroupId,
        }),
      ),
    deleteRule: (caller, id) => change(caller, async (tx) => deleteRule(tx, await getRule(tx, caller, id))),
    addToDevice: (caller, deviceId, nameOrId) =>
      change(caller, async (tx) => {
        const id = await findGroupId(tx, caller.projectId, nameOrId);
        for (const port of await ports.find(tx, 'server', deviceId))
          await updatePort(tx, caller, port, {
            security_groups: [...new Set([...port.securityGroupIds, id])],
          });
      }),
    removeFromDevice: (caller, deviceId, nameOrId) =>
      change(caller, async (tx) => {
        const id = await findGroupId(tx, caller.projectId, nameOrId);
        const members = (await ports.find(tx, 'server', deviceId)).filter((port) =>
          port.securityGroupIds.includes(id),
        );
        if (members.length === 0)
          throw notFound(
            'SecurityGroupNotFound',
            `Instance ${deviceId} is not in security group ${nameOrId}.`,
          );
        for (const port of members)
          ports.update(tx, port, { securityGroupIds: port.securityGroupIds.filter((other) => other !== id) });
      }),
  };
};
