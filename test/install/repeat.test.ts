/** install.sh and the package's postinst on a host that has files from an earlier installation. */
import test, { type ExecutionContext } from 'ava';
import { sourceRoot } from '../../cli/packaging/build.ts';
import { run } from '../e2e/cloud.ts';
import { tempDirectory } from '../peer/cluster.ts';

/** Private system folders, and a copy for install.sh whose `shoal` only notes its arguments in /run/calls. */
const host = `
  for path in /etc /opt /run /usr/local /var/lib /lib/systemd/system; do mount -t tmpfs private $path; done
  mkdir -p /etc/shoal /etc/systemd/system/multi-user.target.wants /usr/local/bin cli dist/cli/packaging node_modules/node/bin
  cp "$SOURCE"/cli/packaging/systemd/* /lib/systemd/system
  cp "$SOURCE/install.sh" .
  touch cli/bin.js /run/calls
  printf '#!/bin/sh\\necho "$*" >>/run/calls\\n' >dist/cli/packaging/shoal
  printf '#!/bin/sh\\n' >node_modules/node/bin/node
  chmod +x dist/cli/packaging/shoal node_modules/node/bin/node
  member() { mkdir -p $1 && touch $1/config.json; }
  postinst() { DPKG_MAINTSCRIPT_PACKAGE=shoal sh "$SOURCE/cli/packaging/debian/postinst" configure >&2; }
  units_in_etc() {
    for unit in shoal.service shoal-join.service; do
      sed "s|/var/lib/shoal|$1|" /lib/systemd/system/$unit >/etc/systemd/system/$unit
      ln -sf /etc/systemd/system/$unit /etc/systemd/system/multi-user.target.wants
    done
    ln -sf /opt/shoal/dist/cli/packaging/shoal /usr/local/bin/shoal
  }
`;

const onHost = async (t: ExecutionContext, script: string) => {
  const folder = await tempDirectory(t);
  const words = ['--map-root-user', '--mount', `--wd=${folder}`, 'sh', '-ec', host + script];
  const result = await run('unshare', words, { SOURCE: sourceRoot });
  t.is(result.status, 0, result.err);
  return result;
};

test('install.sh: the token in /etc/shoal comes with the options beside it', async (t) => {
  const { out, err } = await onHost(
    t,
    `echo shoal1.x >/etc/shoal/token
    printf '# rack\\r\\nSHOAL_JOIN_OPTIONS="--zone dc1/rack2"\\r\\n' >/etc/shoal/join.env
    ./install.sh >&2
    ./install.sh --zone dc2 >&2
    member /var/lib/shoal
    ./install.sh >&2
    grep ^join /run/calls`,
  );
  const join = 'join --wait --token-file - --data /var/lib/shoal';
  t.is(out, `${join} --zone dc1/rack2\n${join} --zone dc2\n${join}\n`);
  t.regex(err, /those in \/etc\/shoal\/join.env are not applied/);
});

test('install.sh: a member is upgraded although its token file was wiped', async (t) => {
  const { out } = await onHost(
    t,
    `member /var/lib/shoal
    for text in '' '# joined'; do echo "$text" >/etc/shoal/token && ./install.sh || exit; done
    ! grep ^join /run/calls`,
  );
  t.is(out.match(/shoal is installed/g)?.length, 2);
});

test('install.sh: --deb accepts a data directory that /var/lib/shoal links to', async (t) => {
  const { err } = await onHost(
    t,
    `member /run/data && units_in_etc /run/data && ln -s /run/data /var/lib/shoal
    ! ./install.sh --deb cli/bin.js`,
  );
  t.regex(err, /^install.sh: \S+ is not a Debian package/);
});

test('install.sh: a PREFIX that is a mount point is refused with the remedy', async (t) => {
  const { err } = await onHost(t, 'mkdir /opt/shoal && mount -t tmpfs disk /opt/shoal && ! ./install.sh');
  t.regex(err, /^install.sh: .* is a mount point/);
});

/** A systemd that only notes what it is asked. */
const systemd = `
  mkdir -p /run/systemd/system dist/cli/packaging/systemd dist/cli/packaging/sysctl
  cp /lib/systemd/system/* dist/cli/packaging/systemd
  touch dist/cli/packaging/sysctl/10-shoal.conf
  mount -t tmpfs private /lib/systemd
  cp dist/cli/packaging/shoal /usr/local/bin/systemctl
  PATH=/usr/local/bin:$PATH
`;

test('install.sh: an upgrade leaves disabled units disabled', async (t) => {
  const { out } = await onHost(
    t,
    `${systemd}
    enabled() { ./install.sh "$@" >&2; echo $(sed -n 's/^--quiet enable//p' /run/calls); : >/run/calls; }
    member /var/lib/shoal
    enabled
    enabled
    enabled --token shoal1.x`,
  );
  t.is(out, 'shoal.service shoal-join.service\n\nshoal.service shoal-join.service\n');
});

test("install.sh: a mistyped --data does not take a member's agent off its data", async (t) => {
  const { out, err } = await onHost(
    t,
    `member /run/data && units_in_etc /run/data
    ${systemd}
    data() { sed -n 's/^ExecStart=.* --data //p' /etc/systemd/system/shoal.service; }
    ./install.sh --data /run/dtaa >&2 || echo $?
    data
    member /run/moved
    ./install.sh --data /run/moved >&2
    data`,
  );
  t.is(out, '2\n/run/data\n/run/moved\n');
  t.regex(err, /keeps its data in \/run\/data/);
});

for (const way of ['--init', '--token shoal1.x', '--token-file /run/token'])
  test(`install.sh: ${way} with another --data gives up only a host that is stopped or removed`, async (t) => {
    const { out } = await onHost(
      t,
      `member /run/data && units_in_etc /run/data && echo shoal1.x >/run/token
      ${systemd}
      printf '#!/bin/sh\\necho "$ANSWER"\\n[ "$1 $ANSWER" != "host stopped" ]\\n' >dist/cli/packaging/shoal
      cp /etc/systemd/system/shoal.service /run/unit
      for answer in green HOST_REMOVED stopped; do
        cp /run/unit /etc/systemd/system/shoal.service
        rm /usr/local/bin/shoal && ln -s "$PWD/dist/cli/packaging/shoal" /usr/local/bin
        ANSWER=$answer ./install.sh ${way} --data /run/new >&2 || echo $?
        sed -n 's/^ExecStart=.* --data //p' /etc/systemd/system/shoal.service
      done`,
    );
    t.is(out, '2\n/run/data\n/run/new\n/run/new\n');
  });

test('postinst: the agent starts at boot after each takeover from install.sh', async (t) => {
  const { out } = await onHost(
    t,
    `member /var/lib/shoal
    for round in 1 2; do
      units_in_etc /var/lib/shoal
      postinst
      [ -f /etc/systemd/system/multi-user.target.wants/shoal.service ]
      readlink /etc/systemd/system/multi-user.target.wants/shoal.service
    done`,
  );
  t.regex(out, /^((\/usr)?\/lib\/systemd\/system\/shoal.service\n){2}$/);
});

test('postinst: takes over only if it would find the data', async (t) => {
  const { out, err } = await onHost(
    t,
    `member /run/data && units_in_etc /run/data
    postinst
    [ -f /etc/systemd/system/shoal.service ]
    ln -s /run/data /var/lib/shoal
    postinst
    readlink /usr/local/bin/shoal`,
  );
  t.regex(err, /stays in use/);
  t.is(out, '/usr/bin/shoal\n');
});
