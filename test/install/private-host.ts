/** Runs a script as the root of a host without an agent. */
import type { ExecutionContext } from 'ava';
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

export const onHost = async (t: ExecutionContext, script: string) => {
  const folder = await tempDirectory(t);
  const words = ['--map-root-user', '--mount', `--wd=${folder}`, 'sh', '-ec', host + script];
  const result = await run('unshare', words, { SOURCE: sourceRoot });
  t.is(result.status, 0, result.err);
  return result;
};

/** A systemd that only notes what it is asked. */
export const systemd = `
  mkdir -p /run/systemd/system dist/cli/packaging/systemd dist/cli/packaging/sysctl
  cp /lib/systemd/system/* dist/cli/packaging/systemd
  touch dist/cli/packaging/sysctl/10-shoal.conf
  mount -t tmpfs private /lib/systemd
  cp dist/cli/packaging/shoal /usr/local/bin/systemctl
  PATH=/usr/local/bin:$PATH
`;
