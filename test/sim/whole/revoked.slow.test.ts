/** What was revoked after a backup stays revoked, or the restore names it. */
import test from 'ava';
import { untilEnded } from '../dense/copies.ts';
import { runSeed } from '../scenario.ts';
import { runCloud } from './cloud.ts';
import { buildSite } from './prepare.ts';
import { admin, isOk, newSite } from './site.ts';
import { addTenants, cluster, compute, identity, must, network, read } from './tenants.ts';
import { access, addTarget } from './workload/copies.ts';
import { backUpTo, failOver, newBackup, standbyOf } from './workload/sites.ts';

/** Gives one of each kind. `inProject` is how a project's restore names it, if that brings it back. */
const giveAccess = async (cloud) => {
  const [ant, bee] = cloud.tenants;
  const call = async (method, path, body?, headers = {}, caller = ant.caller) => {
    const answer = await cloud.site.call(caller, method, path, body, { headers });
    if (!isOk(answer)) throw new Error(`${method} ${path}: ${answer.text}`);
    return answer.json;
  };
  const make = async (path, kind, fields, caller?) => {
    const made = (await call('POST', path, { [kind]: fields }, {}, caller))[kind];
    return {
      ...made,
      remove: () => call('DELETE', `${path}/${made.id ?? made.name}`, undefined, {}, caller),
    };
  };
  const link = async (path) => {
    await must(cloud, 'PUT', path);
    return () => must(cloud, 'DELETE', path);
  };
  const [role] = (await must(cloud, 'GET', `${identity}/roles?name=member`)).roles;
  const [eve, joe] = [
    await make(`${identity}/users`, 'user', { name: 'eve', password: 'first' }, admin),
    await make(`${identity}/users`, 'user', { name: 'joe' }, admin),
  ];
  const staff = await make(`${identity}/groups`, 'group', { name: 'staff' }, admin);
  const own = `${identity}/users/${ant.caller.id}`;
  const { credential } = await call('POST', `${own}/credentials/OS-EC2`, { tenant_id: ant.id });
  const trust = { trustor_user_id: ant.caller.id, trustee_user_id: joe.id, impersonation: false };
  const image = await call('POST', '/image/v2/images', { name: 'gold', visibility: 'shared' });
  await call('POST', `/image/v2/images/${image.id}/members`, { member: bee.id });
  const inside = await make(`${network}/networks`, 'network', { name: 'inside' });
  const policy = {
    object_type: 'network',
    object_id: inside.id,
    action: 'access_as_shared',
    target_tenant: bee.id,
  };
  const web = await make(`${network}/security-groups`, 'security_group', { name: 'web' });
  const rule = {
    security_group_id: web.id,
    direction: 'ingress',
    protocol: 'tcp',
    port_range_min: 22,
    port_range_max: 22,
  };
  const account = `/object-store/v1/AUTH_${ant.id}`;
  const setHeader = async (path, name, value, next) => {
    await call('POST', path, undefined, { [name]: value });
    return () => call('POST', path, undefined, { [name]: next });
  };
  await call('PUT', `${account}/files`);
  const changeUser = (user, fields) => () =>
    must(cloud, 'PATCH', `${identity}/users/${user.id}`, { user: fields });
  return [
    { text: /: user joe$/, revoke: changeUser(joe, { enabled: false }) },
    { text: /a password of user eve/, revoke: changeUser(eve, { password: 'second' }) },
    {
      text: /user eve as member on project ant/,
      inProject: /user eve .* has the role member/,
      revoke: await link(`${identity}/projects/${ant.id}/users/${eve.id}/roles/${role.id}`),
    },
    { text: /user eve in group staff/, revoke: await link(`${identity}/groups/${staff.id}/users/${eve.id}`) },
    {
      text: /application credential robot of user ant/,
      revoke: (await make(`${own}/application_credentials`, 'application_credential', { name: 'robot' }))
        .remove,
    },
    {
      text: /ec2 credential .* of user ant/,
      revoke: () => call('DELETE', `${own}/credentials/OS-EC2/${credential.access}`),
    },
    {
      text: /trust .* of user ant in joe/,
      revoke: (await make(`${identity}/OS-TRUST/trusts`, 'trust', trust)).remove,
    },
    {
      text: /key pair laptop of user ant/,
      revoke: await call('POST', `${compute}/os-keypairs`, {
        keypair: { name: 'laptop', public_key: `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}` },
      }).then(() => () => call('DELETE', `${compute}/os-keypairs/laptop`)),
    },
    {
      text: /image gold for project bee/,
      revoke: () => call('DELETE', `/image/v2/images/${image.id}/members/${bee.id}`),
    },
    {
      text: /network inside: access_as_shared for project/,
      inProject: /network inside: .*access_as_shared for project/,
      revoke: (await make(`${network}/rbac-policies`, 'rbac_policy', policy)).remove,
    },
    {
      text: /security group web: tcp 22 from any IPv4 address/,
      inProject: /security group web: .*tcp 22 from any IPv4 address/,
      revoke: (await make(`${network}/security-group-rules`, 'security_group_rule', rule)).remove,
    },
    {
      text: /account of project ant: the TempURL key/,
      revoke: await setHeader(account, 'x-account-meta-temp-url-key', 'old-secret', 'new-secret'),
    },
    {
      text: /bucket ant\/files: the TempURL key/,
      inProject: /bucket files: .*the TempURL key/,
      revoke: await setHeader(
        `${account}/files`,
        'x-container-meta-temp-url-key',
        'old-secret',
        'new-secret',
      ),
    },
    {
      text: /bucket ant\/files: read access for \.r:\*/,
      inProject: /bucket files: .*read access for \.r:\*/,
      revoke: await setHeader(`${account}/files`, 'x-container-read', '.r:*', `${ant.id}:*`),
    },
  ];
};

test('each kind of revoked access is named by the restores of a project and a cloud, and by a promotion', async (t) => {
  const direct = async (cloud) => {
    cloud.site = await buildSite(cloud, 'a', [{}]);
    Object.assign(cloud, await addTenants(cloud, 0), { backups: new Map() });
    await addTarget(cloud);
    await must(cloud, 'PATCH', `${cluster}/backup/targets/offsite`, { buckets: ['*'] });
    const rights = await giveAccess(cloud);
    await newBackup(cloud);
    const standby = await buildSite(cloud, 'b', [{}], access);
    const backup = await backUpTo(cloud, standby);
    for (const { revoke } of rights) await revoke();

    const check = ({ isComplete, access: lines }, patterns, what) => {
      t.true(isComplete, what);
      t.notRegex(lines.join(), /old-secret|new-secret|argon2/);
      for (const pattern of patterns)
        t.true(
          lines.some((line) => pattern.test(line)),
          `${what}: ${pattern}\n${lines.join('\n')}`,
        );
    };
    const texts = rights.map(({ text }) => text);
    const restoreCloud = async (name) => (await newSite(cloud, name).tryRestore({ access, backup })).result;
    check(
      await restoreCloud('c'),
      [/Revoke again what was revoked since/, /^Users: .*user joe/, ...texts.slice(2)],
      'the newest backup',
    );
    await backUpTo(cloud, standby);
    const revokedIn = (result) => ({
      ...result,
      access: result.access.filter((line) => line.startsWith('Revoked')),
    });
    const older = revokedIn(await restoreCloud('d'));
    check(older, texts, 'an older backup');
    t.is(older.access.length, rights.length, older.access.join('\n'));

    const [{ id }] = cloud.tenants;
    await must(cloud, 'DELETE', `${identity}/projects/${id}`);
    await cloud.until(
      'the purge',
      async () => (await must(cloud, 'POST', `${cluster}/deleted-projects/${id}/purge`)).isDone,
    );
    const restoreProject = async () =>
      untilEnded(
        { cloud, read: (path) => read(cloud, admin, path) },
        await must(cloud, 'POST', `${cluster}/restores`, { kind: 'project', name: id, backup }),
      );
    check(
      (await restoreProject()).result,
      rights.flatMap(({ inProject }) => inProject ?? []),
      'the project',
    );
    const eventOf = ({ boxes }) => boxes[0].events.findLast(({ action }) => action === 'backup.restored');
    t.regex(JSON.stringify(eventOf(cloud.site)), /user eve/);
    t.like((await restoreProject()).result, {
      access: [],
      changed: { 0: 'Nothing was restored. A restore overwrites nothing that exists.' },
    });

    await failOver({ cloud }, standby, { backup });
    check(revokedIn((await standbyOf(cloud, standby)).promoted.result), texts, 'the promotion');
    t.like(eventOf(standby), { outcome: 'done', detail: { kind: 'cloud', isComplete: true } });
  };
  const loseSite = (site) => {
    for (const box of site.boxes) box.cutPower();
    return () => {};
  };
  const run = (world) => runCloud(world, (cloud) => direct(Object.assign(cloud, { loseSite })));
  t.is((await runSeed({ name: 'revoked', run }, 1)).violation, undefined);
});
