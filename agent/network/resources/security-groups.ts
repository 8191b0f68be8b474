import { hasCode } from '../../../proto/error.ts';
import type { CreateBody, UpdateBody } from '../../../proto/rest/network/bodies.ts';
import { shardOf } from '../../table/transaction/keys.ts';
import { conflict, invalidInput } from '../errors.ts';
import { differs, union } from '../model/access.ts';
import { ports, rules, securityGroups } from '../model/collections.ts';
import { admitResource, newResource } from '../model/new-resource.ts';
import { checkQuota } from '../model/quotas.ts';
import type { Caller } from '../port.ts';
import type { SecurityGroupRecord } from '../records.ts';
import type { Key, Reader, Store, Transaction } from '../store/port.ts';
import { parseRule } from './rule-match.ts';

export const defaultName = 'default';
const ethertypes = ['IPv4', 'IPv6'];

export const defaultKey = (projectId: string): Key => ['default-group', shardOf(projectId), projectId];

/** A new group allows all egress. The default group also allows ingress from its own members. */
const insertGroup = async (tx: Transaction, group: SecurityGroupRecord): Promise<SecurityGroupRecord> => {
  for (const ethertype of ethertypes) {
    const matches = [parseRule({ ethertype, direction: 'egress' })];
    if (group.name === defaultName)
      matches.push(parseRule({ ethertype, direction: 'ingress', remote_group_id: group.id }));
    for (const match of matches)
      await rules.insert(tx, { ...newResource(tx, group.projectId), ...match, groupId: group.id });
  }
  return securityGroups.insert(tx, group);
};

const defaultGroupId = (reader: Reader, projectId: string): Promise<string | undefined> =>
  reader.get(defaultKey(projectId));

/** Returns the id of the project's default group, which is created on first use. */
export const ensureDefaultGroup = async (tx: Transaction, projectId: string): Promise<string> => {
  const existing = await defaultGroupId(tx, projectId);
  if (existing) return existing;
  const { id } = await insertGroup(tx, {
    ...newResource(tx, projectId),
    name: defaultName,
    description: 'Default security group',
  });
  tx.set(defaultKey(projectId), id);
  return id;
};

/** As in Neutron, the first listing of a project's groups creates its default group. */
export const prepareGroupListing = async (store: Store, projectId: string): Promise<void> => {
  if (await defaultGroupId(store.reader(), projectId)) return;
  try {
    await store.transact(projectId, (tx) => ensureDefaultGroup(tx, projectId));
  } catch (thrown) {
    // Until all hosts are upgraded nothing can be written, and the list is empty.
    if (!hasCode(thrown, 'CONFLICT')) throw thrown;
  }
};

const checkBody = ({ name, stateful }: UpdateBody<'security_group'>, currentName: string): void => {
  if (stateful === false) throw invalidInput('stateless security groups are not supported');
  if (!differs(name, currentName)) return;
  if (currentName === defaultName)
    throw conflict('SecurityGroupCannotUpdateDefault', 'The default security group cannot be renamed.');
  if (name?.toLowerCase() === defaultName)
    throw conflict('SecurityGroupDefaultAlreadyExists', 'Default security group already exists.');
};

export const createSecurityGroup = async (
  tx: Transaction,
  caller: Caller,
  body: CreateBody<'security_group'>,
): Promise<SecurityGroupRecord> => {
  checkBody(body, '');
  // The default group counts towards the quota.
  await ensureDefaultGroup(tx, body.project_id ?? body.tenant_id ?? caller.projectId);
  const resource = await admitResource(tx, caller, 'security_group', body);
  await checkQuota(tx, resource.projectId, { security_group_rule: ethertypes.length });
  return insertGroup(tx, { ...resource, name: body.name ?? '' });
};

export const updateSecurityGroup = async (
  tx: Transaction,
  _caller: Caller,
  group: SecurityGroupRecord,
  body: UpdateBody<'security_group'>,
): Promise<SecurityGroupRecord> => {
  checkBody(body, group.name);
  return securityGroups.update(tx, group, { name: body.name, description: body.description });
};

/** Also deletes the rules of other groups that name it as their remote group. */
export const deleteSecurityGroup = async (
  tx: Transaction,
  group: SecurityGroupRecord,
  caller: Caller,
): Promise<void> => {
  const [member] = await ports.find(tx, 'group', group.id);
  if (member)
    throw conflict('SecurityGroupInUse', `Security group ${group.id} is in use by port ${member.id}.`);
  if (group.name === defaultName) {
    if (!caller.isAdmin)
      throw conflict(
        'SecurityGroupCannotRemoveDefault',
        'Only an administrator may delete the default security group.',
      );
    tx.set(defaultKey(group.projectId), undefined);
  }
  const removed = await union(rules.find(tx, 'group', group.id), rules.find(tx, 'remoteGroup', group.id));
  for (const rule of removed) await rules.delete(tx, rule);
  for (const id of new Set(removed.map(({ groupId }) => groupId)))
    if (id !== group.id) securityGroups.update(tx, await securityGroups.require(tx, id), {});
  await securityGroups.delete(tx, group);
};
