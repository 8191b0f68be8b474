/** The nouns of the command line against a real agent, as a member and as an admin. The guests are only boot sectors. */

import { hash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parse, stringify } from 'yaml';
import { connect } from '../../cli/client.ts';
import { connectImages } from '../../cli/library/image.ts';
import { bootSector } from '../compute/samples.ts';
import { qemuMissing, run, shoalBin, startCloud } from '../e2e/cloud.ts';
import { notIsolated } from '../fabric/box.ts';
import { qcow2 } from '../image/disks.ts';
import { skipIf } from '../skip.ts';
import { runInProcess, wordsOf } from './in-process.ts';
import { redirect, startWebServer } from './web-server.ts';

const context = {};
const withServers = skipIf(test.serial, notIsolated() || qemuMissing());

const as = (cloud) => async (line) =>
  JSON.parse((await runInProcess(['--cloud', cloud, '--output', 'json', ...wordsOf(line)])).out || 'null');
const [admin, nemo] = [as('shoal'), as('nemo')];
const printed = async (cloud, line) =>
  (await runInProcess([...wordsOf(line), '--cloud', cloud, '--output', 'table'])).out;
const fails = (t, promise, code, message) => t.throwsAsync(promise, { code, message });

test.before(async () => {
  context.cloud = await startCloud(1);
  const { directory } = context.cloud;
  process.chdir(directory);
  Object.assign(process.env, {
    OS_CLIENT_CONFIG_FILE: join(directory, 'clouds.yaml'),
    XDG_CONFIG_HOME: directory,
    XDG_CACHE_HOME: directory,
  });
  writeFileSync('password', 'anemone');
  writeFileSync('tiny.img', bootSector('A'));
  await admin('project create reef');
  await admin('user create nemo --project reef --password-file password');
  const { clouds } = parse(readFileSync('clouds.yaml', 'utf8'));
  const auth = { ...clouds.shoal.auth, username: 'nemo', password: 'anemone', project_name: 'reef' };
  writeFileSync('clouds.yaml', stringify({ clouds: { ...clouds, nemo: { auth } } }));
});
test.after.always(() => {
  process.chdir('/');
  return context.cloud?.stop();
});

withServers('launch: creates what is missing, and the next time only a server and its address', async (t) => {
  const kindsOf = ({ created_resources }) => created_resources.map(({ kind }) => kind);
  await fails(t, nemo('launch tiny.img --flavor huge'), 'NOT_FOUND', /flavor "huge"/);
  await fails(t, nemo('launch tiny.igm'), 'NOT_FOUND', /neither a file nor/);
  const first = await nemo('launch tiny.img');
  t.like(first, { name: 'tiny', status: 'ACTIVE', flavor: { id: '1' } });
  t.deepEqual(kindsOf(first), [
    'image',
    'network',
    'router',
    'private key',
    'key pair',
    'security group',
    'server',
    'floating IP',
  ]);
  const second = await nemo('launch tiny.img');
  t.deepEqual([second.name, ...kindsOf(second)], ['tiny-2', 'server', 'floating IP']);
  t.like(await nemo('launch tiny --name tiny'), { id: first.id, created_resources: [] });
  t.like(await nemo('server delete --wait tiny tiny-2'), [{ id: first.id }, { id: second.id }]);
  t.deepEqual([await nemo('server list'), await nemo('floating-ip list')], [[], []]);
});

withServers('launch: finishes the upload and the floating IP of an interrupted run', async (t) => {
  writeFileSync('other.img', bootSector('B'));
  const images = await connectImages({ cloud: 'nemo' });
  const begun = await images.create({
    name: 'other',
    disk_format: 'raw',
    shoal_source_sha512: hash('sha512', bootSector('B')),
  });
  const { image, metadata } = await nemo('launch other.img --flavor m1.nano');
  t.is(image.id, begun.id);
  await nemo(`floating-ip delete ${metadata['shoal:floating-ip']}`);
  t.like(await nemo('launch other.img --name other'), { created_resources: [{ kind: 'floating IP' }] });
  await nemo('server delete other --wait');
});

withServers('a root disk is extended in place, and a resize of it can still be reverted', async (t) => {
  // A boot sector ignores the shutdown of an ordinary resize.
  await nemo('image set tiny --property os_shutdown_timeout=1');
  await nemo('server create grown --image tiny --flavor m1.nano --wait');
  await fails(t, nemo('server confirm grown'), 'CONFLICT', /confirmResize/);
  t.like(await nemo('server resize grown --disk 2 --wait'), { status: 'VERIFY_RESIZE' });
  t.like(await nemo('server revert grown --wait'), { status: 'ACTIVE' });
  t.like(await nemo('server extend grown --size 2G --wait'), {
    status: 'ACTIVE',
    flavor: { id: 'custom.1c.128m.2g' },
  });
  await fails(t, nemo('server extend grown --size 2'), 'BAD_REQUEST', /it has 2 GiB/);
  await fails(t, nemo('server revert grown'), 'CONFLICT', /revertResize/);
  const { result } = await nemo('server clone grown twin --stopped --wait');
  t.like(result, { isComplete: true, whole: { server: 1 }, access: { length: 1 } });
  await nemo('server delete grown twin --wait');
});

withServers('launch: a member chooses an address on the LAN, or leaves it to the LAN', async (t) => {
  const { id, subnets } = await admin('network share public reef');
  const { network } = await connect({ cloud: 'shoal' });
  const { subnet } = await network.call('GET /subnets/:id', { id: subnets[0] });
  const [{ end }] = subnet.allocation_pools;
  await fails(t, nemo(`launch tiny --fixed-ip ${end}`), 'BAD_REQUEST', /--network/);
  const { addresses } = await nemo(`launch tiny --name nas --network public --fixed-ip ${end}`);
  t.like(addresses, { public: [{ addr: end }] });

  const setUnmanaged = (isOn) =>
    network.call('PUT /networks/:id', { id, body: { network: { 'shoal:unmanaged': isOn } } });
  await setUnmanaged(true);
  const { err } = await runInProcess(
    wordsOf('launch tiny --name free --network public --cloud nemo --output table'),
  );
  t.regex(err, /The LAN gives it its address/);
  t.like(await nemo('server create other --image tiny --flavor m1.nano --network public --ssh'), {
    status: 'ACTIVE',
  });
  await nemo('server delete nas free other --wait');
  await setUnmanaged(false);
  await admin('network unshare public reef');
});

withServers('launch: an ISO leads to the console', async (t) => {
  writeFileSync('setup.iso', Buffer.alloc(65_536).fill('\x01CD001', 0x8000, 0x8006));
  const { err } = await runInProcess(
    wordsOf('launch setup.iso --memory 64 --disk 1 --no-shell --cloud nemo --output table'),
  );
  t.regex(err, /installed it: shoal server console-url [\w-]{36}$/m);
  await nemo('server delete setup --wait');
  await nemo('image delete setup');
});

withServers('launch: a distribution is fetched and verified once, and so is a URL', async (t) => {
  const { origin, paths, requests } = await startWebServer(t);
  const [folder, file] = ['/m/cloud.debian.org/images/cloud/trixie/latest', 'debian-13-generic-amd64.qcow2'];
  const disk = bootSector('D');
  const launch = `launch debian-13 --mirror ${origin}/m/`;
  const before = await nemo('image list');
  paths[`${folder}/SHA512SUMS`] = '';
  await fails(t, nemo(launch), 'NOT_FOUND', /has no checksum of debian-13/);
  paths[`${folder}/SHA512SUMS`] = `${hash('sha512', disk)}  ${file}\n`;
  paths[`${folder}/${file}`] = redirect('/appliance.img');
  paths['/appliance.img'] = bootSector('E');
  await fails(t, nemo(launch), 'UNPROCESSABLE', /sha512 checksum/);
  paths['/huge.img'] = Buffer.alloc(2 ** 21);
  await admin('quota set reef --image-size 1');
  await fails(t, nemo(`launch ${origin}/huge.img`), 'TOO_LARGE', /image_size_total/);
  await admin('quota reset reef');
  t.deepEqual([await nemo('image list'), readdirSync('shoal/downloads')], [before, []]);

  paths['/appliance.img'] = disk;
  const images = await connectImages({ cloud: 'nemo' });
  await images.create({ name: 'debian-13', disk_format: 'raw', shoal_source: 'debian-13' });
  const first = await nemo(launch);
  t.like(await nemo('image show debian-13'), { id: first.image.id, os_admin_user: 'debian', min_ram: 512 });
  const fromUrl = await nemo(
    `launch ${origin}/appliance.img --flavor m1.nano --checksum ${hash('sha256', disk)}`,
  );
  t.is(fromUrl.name, 'appliance');

  // A boot sector has no SSH server. This client is refused as root, and records whom it last came as.
  const ssh = `#!/bin/sh
echo "$*" >ssh-arguments
case "$*" in *'-l root '*) echo 'root@guest: Permission denied (publickey).' >&2; exit 255; esac`;
  mkdirSync('bin');
  writeFileSync('bin/ssh', ssh, { mode: 0o755 });
  const { PATH } = process.env;
  process.env.PATH = `${process.cwd()}/bin:${PATH}`;
  await nemo('server ssh debian-13 -- id').finally(() => Object.assign(process.env, { PATH }));
  t.regex(readFileSync('ssh-arguments', 'utf8'), /^-l debian .* id$/m);
  await nemo('server delete debian-13 appliance --wait');

  // A flavor that is too small ends a launch after it has chosen its image.
  const chosen = async (who, line) =>
    (await t.throwsAsync(who(`${line} --flavor m1.nano`), { message: /memory/i })).err;
  await nemo('image set appliance --min-ram 512');
  await nemo('image set tiny --name debian-12 --min-ram 512');
  requests.length = 0;
  t.regex(await chosen(nemo, launch), /^Using image debian-13,/);
  t.regex(await chosen(nemo, `launch ${origin}/appliance.img`), /^Using image appliance,/);
  t.regex(await chosen(nemo, `launch debian-12 --mirror ${origin}`), /^Using image debian-12,/);
  t.is(requests.length, 0);
  await nemo('image set debian-12 --name tiny --min-ram 0');
  await fails(
    t,
    nemo(`launch ${origin}/appliance.img --checksum ${'0'.repeat(64)}`),
    'UNPROCESSABLE',
    /checksum/,
  );
  await fails(t, admin(`launch debian-13 --mirror ${origin}`), 'NOT_FOUND', /status 404/);
});

withServers('a server gets and loses a network, a floating IP and a security group', async (t) => {
  await nemo('router create edge');
  t.like(await nemo('network create blue --router edge'), { cidrs: ['10.1.0.0/24'] });
  t.like(await nemo('network create green'), { cidrs: ['10.2.0.0/24'] });
  await fails(t, nemo('launch tiny --network green'), 'CONFLICT', /no router connects it/);
  await nemo('server create web --image tiny --flavor m1.nano --network blue --wait');
  const { floating_ip_address: address } = await nemo('floating-ip create');
  const { id, port_id, fixed_ip_address } = await nemo(`floating-ip attach ${address} web`);
  t.regex(fixed_ip_address, /^10\.1\.0\./);
  t.like(await nemo(`floating-ip detach ${address}`), { status: 'DOWN' });
  const port_forwarding = {
    protocol: 'tcp',
    external_port: 22,
    internal_port: 22,
    internal_port_id: port_id,
  };
  const { network } = await connect({ cloud: 'nemo' });
  await network.call('POST /floatingips/:id/port_forwardings', { id, body: { port_forwarding } });
  await fails(t, nemo(`floating-ip detach ${address}`), 'CONFLICT', /it forwards ports/);
  await nemo('security-group create extra');
  t.is((await nemo('security-group attach extra web')).security_groups.length, 2);
  t.deepEqual((await nemo('security-group detach extra web')).security_groups, [{ name: 'default' }]);
  t.like(await nemo('server pause web --wait'), { status: 'PAUSED' });
  t.like(await nemo('server unpause web --wait'), { status: 'ACTIVE' });
  await fails(t, nemo('server set web --name half --unset typo'), 'NOT_FOUND', /"typo"/);
  t.like(await nemo('server set web --name www --metadata a=b'), { name: 'www', metadata: { a: 'b' } });
  t.like(await nemo('server history www'), [
    { action: 'unpause' },
    { action: 'pause' },
    { action: 'create' },
  ]);
  t.like(await admin('server list --all-projects'), [{ name: 'www' }]);
  t.regex(await printed('shoal', 'server list --all-projects'), /PROJECT\n.* www .* reef\n$/);
  t.regex(await printed('shoal', 'host servers shoal-1'), /PROJECT\n.* www .* reef\n$/);
  const shown = await printed('nemo', 'server show www');
  for (const line of [
    /^flavor +m1\.nano \(/m,
    /^image +tiny \(/m,
    /^addresses\.blue +10\.1\./m,
    /^metadata\.a +b$/m,
  ])
    t.regex(shown, line);
  for (const line of ['server show www', 'router show edge', 'security-group show extra', 'user show nemo'])
    t.notRegex(await printed(line.startsWith('user') ? 'shoal' : 'nemo', line), /[{"]|null|undefined/, line);
  await nemo('server delete www --wait');
  t.like(await nemo('floating-ip list'), [{ floating_ip_address: address }], 'the user made this one');
});

test.serial('network: one that is refused halfway is removed, and routers attach every subnet', async (t) => {
  await fails(
    t,
    nemo('network create bad --subnet 10.9.0.0/24 --subnet nonsense'),
    'BAD_REQUEST',
    /nonsense/,
  );
  await fails(t, nemo('network show bad'), 'NOT_FOUND', /network "bad"/);
  await nemo('router create inner --no-gateway');
  const { id } = await nemo('network create dual --subnet 10.9.0.0/24 --router inner');
  await nemo('network add-subnet dual fd00:9::/64');
  t.like(await nemo('router attach inner dual'), {
    external_gateway_info: null,
    networks: [{ id, name: 'dual' }],
  });
  await fails(t, nemo('network remove-subnet dual fd00:9::/64'), 'CONFLICT', /./);
  t.deepEqual((await nemo('router detach inner dual')).networks, []);
  t.deepEqual((await nemo('network remove-subnet dual fd00:9::/64')).cidrs, ['10.9.0.0/24']);
  await nemo('router delete inner');
});

test.serial('names: an ambiguous one lists the ids, and a wrong one in a list deletes nothing', async (t) => {
  const ids = [
    (await nemo('volume create twin --size 1')).id,
    (await nemo('volume create twin --size 1 --wait')).id,
  ];
  const { message } = await fails(t, nemo('volume delete twin'), 'CONFLICT', /2 have that name/);
  t.true(ids.every((id) => message.includes(id)));
  await fails(t, nemo(`volume delete ${ids[0]} typo`), 'NOT_FOUND', /"typo"/);
  t.like(await nemo(`volume set ${ids[0]} --name ${ids[0].replace(/^.{8}/, '00000000')}`), { id: ids[0] });
  t.like(await nemo(`volume show ${ids[0].replace(/^.{8}/, '00000000')}`), { id: ids[0] });
  await admin(`volume delete ${ids.join(' ')} --wait`);
  t.deepEqual(await nemo('volume list'), []);
  await nemo('security-group list');
  t.like(await admin('security-group show default'), { project_id: (await admin('project show admin')).id });
});

test.serial(
  'security-group: rules are added, listed and removed, and none opens everything by accident',
  async (t) => {
    const { id } = await nemo('security-group create http');
    await fails(t, nemo('security-group add-rule http'), 'BAD_REQUEST', /--port or --protocol/);
    const rule = await nemo('security-group add-rule http --port 80-81 --remote-ip fd00::/8');
    t.like(rule, {
      direction: 'ingress',
      ethertype: 'IPv6',
      protocol: 'tcp',
      port_range_min: 80,
      port_range_max: 81,
    });
    t.like(await nemo('security-group add-rule http --protocol any --remote-group http'), {
      protocol: null,
      remote_group_id: id,
    });
    const { out } = await runInProcess(wordsOf('security-group rules http --cloud nemo'));
    t.regex(out, /ingress +IPv6 +tcp +80-81 +fd00::\/8\n/);
    t.regex(out, /ingress +IPv4 +any +any +group http\n/);
    t.is((await nemo(`security-group remove-rule http ${rule.id}`)).security_group_rules.length, 3);
  },
);

test.serial(
  'quota: limits on images, objects and subnet pools hold, and only an admin changes them',
  async (t) => {
    const rows = async () => Object.fromEntries((await nemo('quota show')).map((row) => [row.resource, row]));
    const before = await rows();
    t.like(before, {
      image_count_total: { limit: -1 },
      object_bytes: { limit: -1 },
      subnetpool: { limit: 100 },
    });
    const count = before.image_count_total.in_use + 1;
    await admin('quota set reef --images 0');
    await admin(`quota set reef --images ${count} --image-size 900 --object-bytes 1.5T --subnet-pools 2`);
    await nemo('image create last --file tiny.img');
    await fails(t, nemo('image create more --file tiny.img'), 'TOO_LARGE', /image_count_total/);
    await admin('image create not-limited --file tiny.img');
    for (const option of ['--images', '--image-size', '--object-bytes', '--subnet-pools'])
      await t.throwsAsync(nemo(`quota set reef ${option} unlimited`), { code: 'FORBIDDEN' });
    t.like(await rows(), {
      image_count_total: { limit: count, in_use: count },
      image_size_total: { limit: 900 },
      object_bytes: { limit: 1.5 * 2 ** 40 },
      subnetpool: { limit: 2 },
    });
    await nemo('image delete last');
    await admin('image delete not-limited');
    await admin('quota reset reef');
    t.deepEqual(await rows(), before);
  },
);

test.serial('quota: an admin sets limits in three services, and a member sees them', async (t) => {
  const limits = async (line) =>
    Object.fromEntries((await nemo(line)).map((row) => [row.resource, row.limit]));
  await admin('quota set reef --servers 7 --gigabytes 8 --floating-ips unlimited');
  t.like(await limits('quota show'), { instances: 7, gigabytes: 8, floatingip: -1 });
  await fails(t, admin('quota set reef'), 'BAD_REQUEST', /Nothing to change/);
  await admin('quota reset reef');
  t.like(await limits('quota show reef'), { instances: 1000, gigabytes: 10_000, floatingip: 50 });
});

test.serial(
  '--project: an admin names the owner where the API allows it, and else needs a role',
  async (t) => {
    const { id } = await admin('project create kelp');
    await admin('router create way --project kelp');
    await admin('router create way');
    await admin('network create weed --router way --project kelp');
    await admin('security-group create weed --project kelp');
    await admin('floating-ip create --project kelp');
    await admin('image create weed --file tiny.img --project kelp');
    t.like(await admin('router show way'), { networks: { length: 0 } });
    await fails(t, admin('volume create weed --size 1 --project kelp'), 'FORBIDDEN', /shoal role add member/);
    await fails(t, nemo('network create weed --project kelp'), 'NOT_FOUND', /project "kelp"/);
    await fails(t, nemo(`network create weed --project ${id}`), 'FORBIDDEN', /no role there/);
    await admin('role add member --user nemo --project kelp');
    await nemo('volume create weed --size 1 --project kelp --wait');
    await nemo('volume snapshot create weed --volume weed --project kelp');
    for (const noun of ['router', 'network', 'security-group', 'floating-ip', 'volume', 'volume snapshot'])
      t.regex(await printed('shoal', `${noun} list --all-projects`), / kelp$/m, noun);
    t.regex(await printed('shoal', 'image list'), / weed .* kelp$/m);
    t.notRegex(await printed('nemo', 'image list'), /PROJECT/);
  },
);

test.serial('user set: an admin changes a user, and a member only their own password', async (t) => {
  writeFileSync('new-password', 'coral');
  await fails(t, nemo('user set nemo --password-file new-password'), 'FORBIDDEN', /--old-password-file/);
  await nemo('user set nemo --password-file new-password --old-password-file password');
  await fails(t, nemo('keypair list'), 'NOT_AUTHENTICATED', /./);
  t.like(await admin('user set nemo --disable --email n@reef.test'), {
    enabled: false,
    email: 'n@reef.test',
  });
  t.like(await admin('user set nemo --enable --password-file password'), { enabled: true, name: 'nemo' });
  await t.notThrowsAsync(nemo('keypair list'));
  await fails(t, admin('user set admin --disable'), 'CONFLICT', /logged in as this user/);
  await fails(t, admin('user set nemo'), 'BAD_REQUEST', /Nothing to change/);
});

test.serial('logs: the last entries of all hosts, in order of time, filtered and harmless', async (t) => {
  const line = (second, level, message, more) =>
    JSON.stringify({ time: new Date(second * 1000).toISOString(), level, message, ...more });
  const filler = Array.from({ length: 3000 }, (_, at) => line(3, 'info', `größe ${at}`));
  const logs = [
    [
      line(1, 'warn', 'first', { error: { message: 'no \u001b[2Jroom' } }),
      ...filler,
      line(5, 'error', 'last'),
    ],
    [line(2, 'warn', 'second'), 'Error: \u001b[2Jcrash', line(4, 'info', 'started')],
  ];
  for (const [at, lines] of logs.entries()) {
    mkdirSync(`logged/shoal-${at + 1}`, { recursive: true });
    writeFileSync(`logged/shoal-${at + 1}/agent.log`, `${lines.join('\n')}\n`);
  }
  writeFileSync('logged/rehearsal.json', JSON.stringify({ hosts: 2, port: 1 }));
  // In a process of its own, because the program keeps the --cloud of earlier commands.
  const logsOf = async (words) => {
    const { out, err } = await run(process.execPath, [
      shoalBin,
      'logs',
      '--data',
      'logged',
      ...wordsOf(words),
    ]);
    return (out + err).trimEnd().split('\n');
  };
  t.deepEqual(await logsOf('--level warn'), [
    '1970-01-01T00:00:01.000Z shoal-1 WARN  first error.message="no \\u001b[2Jroom"',
    '1970-01-01T00:00:02.000Z shoal-2 WARN  second',
    'shoal-2 Error: ?[2Jcrash',
    '1970-01-01T00:00:05.000Z shoal-1 ERROR last',
  ]);
  t.deepEqual(
    (await logsOf('shoal-1 --grep größe -n 2999 --output json')).map((each) => JSON.parse(each)),
    filler.slice(1).map((each) => ({ ...JSON.parse(each), agent: 'shoal-1' })),
  );
});

test.serial('flavor, keypair and s3-key: created, shown and deleted', async (t) => {
  await admin('flavor create own --vcpus 1 --ram 64 --disk 1 --spec a=b --project reef');
  await admin('flavor set own --spec c=d=e --unset a');
  await fails(t, admin('flavor set own --spec half=1 --unset ..'), 'NOT_FOUND', /no such extra spec/);
  t.deepEqual((await nemo('flavor show own')).extra_specs, { c: 'd=e' });
  t.is((await nemo('keypair create deploy deploy')).public_key, readFileSync('deploy.pub', 'utf8'));
  t.is(statSync('deploy').mode & 0o777, 0o600);
  await fails(t, nemo('keypair create other deploy'), 'CONFLICT', /the file exists/);
  await fails(t, nemo('keypair create deploy second'), 'CONFLICT', /already exists/);
  t.false(existsSync('second'));
  const { access, secret, project_id } = await nemo('s3-key create');
  t.deepEqual(await nemo('s3-key list'), [{ id: access, access, project_id }]);
  t.like(await nemo(`s3-key show ${access}`), { secret });
  await nemo(`s3-key delete ${access}`);
  t.deepEqual(await nemo('s3-key list'), []);
});

test.serial('image: shared, accepted and changed, and an error is one plain sentence', async (t) => {
  const { id } = await admin('image create gift --file tiny.img --property a=b --wait');
  await admin('image share gift reef');
  await nemo('image accept gift');
  t.like(await admin('image members gift'), [{ status: 'accepted' }]);
  t.like(await nemo('image show gift'), { id });
  t.like(await admin('image set gift --protected --unset a --min-ram 5'), {
    protected: true,
    a: undefined,
    min_ram: 5,
  });
  t.like(await admin('image set gift --unset y --property y=1 --property z=1 --unset z'), {
    y: '1',
    z: undefined,
  });
  await fails(t, admin('image delete gift'), 'FORBIDDEN', /^Image \S+ is protected/);
  await fails(t, admin("image set gift --unset '<b>'"), 'CONFLICT', /^\D*<b>/);
});

test.serial(
  'image: a file named .img is declared as what it is, also when the cluster fetches it',
  async (t) => {
    writeFileSync('cloud.img', qcow2());
    for (const [file, disk_format] of Object.entries({ 'cloud.img': 'qcow2', 'tiny.img': 'raw' })) {
      await nemo(`object put disks ${file}`);
      for (const source of [`--file ${file}`, `--url shoal://disks/${file}`])
        t.like(await nemo(`image create guessed ${source}`), { status: 'active', disk_format }, source);
    }
  },
);

test.serial('object: a folder goes up and down, and a second run skips what is unchanged', async (t) => {
  const files = { 'a b.txt': 'one', 'deep/er/ü?#%.txt': 'two', empty: '' };
  mkdirSync('up/deep/er', { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join('up', name), text);
  symlinkSync('..', 'up/loop');
  t.like(await nemo('object put -r box up/ top'), { done: 3, bytes: 6 });
  writeFileSync('up/a b.txt', 'ONE');
  t.like(await nemo('object put -r box up top/'), { done: 1, unchanged: 2 });
  await nemo('object put box password top-secret');
  t.like(await nemo('object get -r box top down'), { done: 3 });
  for (const name of Object.keys(files))
    t.deepEqual(readFileSync(join('down', name)), readFileSync(join('up', name)));
  t.like(await nemo('object get -r box top down'), { done: 0, unchanged: 3 });
  await nemo('object delete -r box top');
  t.like(await nemo('object list box'), [{ name: 'top-secret' }]);
});

test.serial('delete: a refusal halfway says what is gone and what is left', async (t) => {
  for (const name of ['one', 'two', 'three']) await nemo(`volume create ${name} --size 1 --wait`);
  await nemo('volume snapshot create held --volume two --wait');
  const { err } = await fails(t, nemo('volume delete one two three'), 'BAD_REQUEST', /snapshots/);
  t.is(err, 'Deleted "one". Not deleted: "two", "three"\n');
  await nemo('volume delete two three --cascade --wait');
});

test.serial('downloads: no JSON follows the data on standard output, by any of its names', async (t) => {
  await nemo('object put piped tiny.img');
  await nemo('image create piped --file tiny.img');
  for (const file of ['-', '/dev/stdout', '/dev/fd/1', '/proc/self/fd/1'])
    for (const line of ['object get piped tiny.img', 'image download piped --file']) {
      const script = `"$0" "$1" --cloud nemo --output json ${line} ${file} >piped.out`;
      await run('sh', ['-c', script, process.execPath, shoalBin]);
      t.deepEqual(readFileSync('piped.out'), readFileSync('tiny.img'), `${line} ${file}`);
    }
  await nemo('image delete piped');
  await nemo('object delete -r piped');
});

test.serial('object: names that are not UTF-8 are skipped as such, and the rest goes up', async (t) => {
  const latin = (path) => Buffer.from(path, 'latin1');
  mkdirSync(latin('latin/d\xe9'), { recursive: true });
  for (const name of ['d\xe9/inside', 'caf\xe9', 'fine']) writeFileSync(latin(`latin/${name}`), 'x');
  const { err } = await fails(t, nemo('object put -r latin latin'), 'CONFLICT', 'Skipped 2 of 3 objects');
  t.is(err.match(/its name is not UTF-8/g).length, 2);
  t.like(await nemo('object delete -r latin'), { done: 1 });
});

test.serial('object: no name and no link leads a download out of its folder', async (t) => {
  const hostile = ['../escaped', 'a/../../escaped', '/absolute', '..', 'link/escaped'];
  for (const name of [...hostile, 'fine', 'file-link']) await nemo(`object put traps password ${name}`);
  t.deepEqual(
    (await nemo('object list traps')).map(({ name }) => name),
    [...hostile, 'fine', 'file-link'].sort(),
  );
  mkdirSync('outer/inner', { recursive: true });
  symlinkSync('..', 'outer/inner/link');
  symlinkSync('../escaped', 'outer/inner/file-link');
  await fails(t, nemo("object get -r traps '' outer/inner"), 'CONFLICT', 'Skipped 5 of 7 objects');
  t.deepEqual([readdirSync('outer'), readdirSync('outer/inner')], [['inner'], ['file-link', 'fine', 'link']]);
  await fails(t, nemo("object delete -r traps ''"), 'BAD_REQUEST', /cannot be empty/);
  t.like(await nemo('object delete -r traps'), { done: 7 });
  await fails(t, nemo('object list traps'), 'NOT_FOUND', /./);
});

withServers(
  'launch: a server that never started is replaced, and sizes and quotas come with units',
  async (t) => {
    const launch = (more) =>
      runInProcess(wordsOf(`launch tiny.img --cloud nemo --name fit --no-shell ${more}`));
    await fails(t, launch('--memory 4T'), 'NO_CAPACITY', /memory/);
    t.regex((await launch('--memory 128MB --disk 3')).err, /gives 123 MiB. For 128 MiB, write 128M\n.*anew/s);
    t.regex((await launch('--cpus 2 --disk 4')).err, /Not applied: --cpus, --disk/);
    const rows = Object.fromEntries(
      (await admin('quota set reef --cores 0 --ram 2048 --object-bytes 1')).map((row) => [row.resource, row]),
    );
    t.like(rows, {
      cores: { limit: 0 },
      custom_disk_gigabytes: { limit: 10_000, in_use: 3 },
      pool: { limit: 500 },
    });
    const own = (await nemo('quota show')).find(({ resource }) => resource === 'key_pairs');
    t.is(own.in_use, (await nemo('keypair list')).length);
    await admin('quota set reef --cores unlimited');
    await fails(
      t,
      nemo('launch tiny.img --memory 3G --no-shell'),
      'FORBIDDEN',
      /limit is 2048 MiB \(2 GiB\)/,
    );
    await fails(t, nemo('object put small tiny.img'), 'TOO_LARGE', /The project may hold 1 B/);
    await admin('quota reset reef');
    await nemo('object delete small');
    await nemo('server delete fit --wait');
  },
);
