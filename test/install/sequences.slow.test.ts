/** Every way to install after every other, twice over. The links in /etc are made by the real systemctl and deb-systemd-helper. */
import test from 'ava';
import { lacking, skipIf } from '../skip.ts';
import { onHost, systemd } from './private-host.ts';

const ways = {
  script: './install.sh',
  'script with a token': './install.sh --token shoal1.x',
  'script with --init': './install.sh --init',
  'script beside a token file': 'echo shoal1.x >/etc/shoal/token && ./install.sh && rm /etc/shoal/token',
  package: 'postinst',
};

/** Nothing runs, so only `enable` is real. Prints the data directory of the unit that the next boot would start. */
const host = `${systemd}
  mkdir /lib/systemd/system && cp dist/cli/packaging/systemd/* /lib/systemd/system
  for program in /lib/systemd/systemd-sysctl /usr/local/bin/deb-systemd-invoke; do ln -s /bin/true $program; done
  printf '#!/bin/sh\\n[ "$2" != enable ] || exec /bin/systemctl --root / "$@"\\n' >/usr/local/bin/systemctl
  at_boot() {
    for unit in /etc/systemd/system/shoal.service /lib/systemd/system/shoal.service; do [ ! -f $unit ] || break; done
    [ -f /etc/systemd/system/multi-user.target.wants/shoal.service ] || echo 'not enabled'
    sed -n 's/^ExecStart=.* --data //p' $unit
  }
`;

for (const data of ['/var/lib/shoal', '/run/data'])
  for (const [first, one] of Object.entries(ways))
    for (const [second, other] of Object.entries(ways))
      skipIf(test.serial, lacking('systemd-container'))(
        `a member in ${data} boots on its data after the ${first} and the ${second}`,
        async (t) => {
          const steps = [`./install.sh --data ${data}`, one, other, one, other];
          const script = steps.map((step) => `{ ${step}; } >&2\nat_boot`).join('\n');
          const { out, err } = await onHost(t, `member ${data}\n${host}${script}`);
          t.is(out, `${data}\n`.repeat(steps.length), err);
        },
      );
