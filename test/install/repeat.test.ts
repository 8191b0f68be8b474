/** install.sh and the package's postinst on a host that has files from an earlier installation. */
import test from 'ava';
import { onHost, systemd } from './private-host.ts';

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
