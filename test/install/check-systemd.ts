/**
 * `npm run test:systemd [ROOT]`: takes one host with a running guest from release 0.1.0 through install.sh to the Debian
 * package, under a real systemd in a container without a network. Needs root, systemd-container and the package
 * registries. ROOT is a Debian tree to copy, with systemd and the package's dependencies; mmdebstrap builds one otherwise.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { sourceRoot } from '../../cli/packaging/build.ts';
import { buildDeb } from '../../cli/packaging/deb.ts';
import { systemPackages } from '../../cli/system-packages.ts';
import { guestImage } from '../guest/guest.ts';
import { until } from '../until.ts';
import { bootServer, childOf, shellWith } from './machine.ts';

using work = mkdtempDisposableSync('/var/tmp/shoal-systemd-');
const root = `${work.path}/root`;
const outside = shellWith();

const prepareRoot = async (template) => {
  const packages = ['systemd-sysv', 'dbus', ...Object.keys(systemPackages.runtime)];
  await outside.sh(
    template
      ? `cp -a ${template} ${root}`
      : `mmdebstrap --variant=apt --include=${packages} bookworm ${root}`,
  );
  process.env.DPKG_DEB_COMPRESSOR_TYPE = 'none';
  buildDeb(`${root}/srv/shoal.deb`);
  await outside.sh(`
    cd ${root}
    cp ${await guestImage()} srv/guest.qcow2
    git -C ${sourceRoot} archive --prefix=old/ 7f28024 | tar -x -C srv
    git -C ${sourceRoot} archive --prefix=new/ HEAD | tar -x -C srv
    # install.sh needs npm, which works offline from this machine's cache.
    (cd srv/old && npm ci --omit=dev --prefer-offline && rm -r node_modules)
    cp ${process.execPath} usr/local/bin/node
    cp -rL "$(dirname "$(readlink -f "$(command -v npm)")")/.." usr/local/lib/npm
    ln -s ../lib/npm/bin/npm-cli.js usr/local/bin/npm
    printf 'offline=true\\nregistry=%s\\n' "$(npm config get registry)" >root/.npmrc`);
};

const boot = async () => {
  const cache = `--bind=${await outside.sh('npm config get cache')}:/root/.npm`;
  const options = [
    '--boot',
    '--private-network',
    '--register=no',
    '--keep-unit',
    '--link-journal=no',
    '--quiet',
    cache,
  ];
  const nspawn = spawn('systemd-nspawn', ['-D', root, ...options], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const ended = once(nspawn, 'exit');
  const init = await until('systemd runs', async () => {
    const pid = childOf(nspawn.pid);
    return (await outside.attempt(`grep -qx systemd "/proc/${pid}/comm"`)).status === 0 && pid;
  });
  const path = 'PATH=/usr/local/bin:/usr/sbin:/usr/bin';
  const shell = shellWith('-i', path, 'HOME=/root', 'nsenter', '--target', init, '--all');
  await shell.waitFor('systemctl is-active multi-user.target');
  return {
    ...shell,
    async [Symbol.asyncDispose]() {
      // systemd-nspawn turns SIGTERM into an orderly shutdown.
      nspawn.kill();
      await ended;
    },
  };
};

const agentPid = 'systemctl show shoal --property MainPID --value';
const guestPid = 'grep -slx qemu-system-x86 /proc/[0-9]*/comm | cut -d/ -f3';

const restartsOnlyTheAgent = async (host, command) => {
  const [agent, guest] = [await host.sh(agentPid), await host.sh(guestPid)];
  assert.match(guest, /^\d+$/);
  await host.sh(command);
  // Between two agents the pid is 0.
  await host.waitFor(`${agentPid} | grep -vx -e 0 -e ${agent} && systemctl is-active shoal`);
  assert.equal(await host.sh('cut -d" " -f1 /var/lib/shoal/agent.lock'), await host.sh(agentPid));
  await host.waitFor('shoal server list | grep ACTIVE');
  assert.equal(await host.sh(guestPid), guest);
  console.log(`ok: new agent, same guest after: ${command}`);
};

await prepareRoot(process.argv[2]);
{
  await using host = await boot();
  await host.sh('/srv/old/install.sh; shoal init; systemctl start shoal');
  await host.waitFor('shoal health | grep green');
  await bootServer(host, '/srv/guest.qcow2');
  await restartsOnlyTheAgent(host, '/srv/new/install.sh');
  await host.sh('rm /usr/local/bin/node /usr/local/bin/npm');
  await restartsOnlyTheAgent(host, '/srv/new/install.sh --deb /srv/shoal.deb && rm -r /opt/shoal');
  await restartsOnlyTheAgent(host, 'dpkg --install /srv/shoal.deb');
  await restartsOnlyTheAgent(host, `kill -9 $(${agentPid})`);
  assert.equal(await host.sh('systemctl show shoal --property OOMPolicy --value'), 'continue');
  assert.match((await host.attempt('shoal halt')).err, /while the agent runs/);
}
await outside.sh(`grep -a 'Power down' ${root}/var/lib/shoal/machines/*/console*log*`);
console.log('ok: the guest shut down with the host');
{
  await using host = await boot();
  await host.waitFor(`${guestPid} | grep .`);
  await host.waitFor(
    "shoal server console-log one | tac | grep -m1 -E 'Power down|guest: ready' | grep ready",
  );
  console.log('ok: the guest started with the host');
  await host.sh('mkdir -p /etc/shoal; shoal invite >/etc/shoal/token; dpkg --purge shoal');
  assert.equal(await host.sh(guestPid), '');
  console.log('ok: removing the package stopped the guest');

  // The same container now plays a second host, which finds a token file while its cluster is down.
  await host.sh(`
    mv /var/lib/shoal /srv/first
    echo 'SHOAL_JOIN_OPTIONS=--port 9800 --host-name second' >/etc/shoal/join.env
    dpkg --install /srv/shoal.deb`);
}
{
  await using host = await boot();
  await host.waitFor('journalctl --boot --unit shoal-join | grep Retrying');
  await host.sh('systemd-run shoal agent --data /srv/first');
  await host.waitFor('systemctl is-active shoal && shoal host list --data /srv/first | grep "second *alive"');
  console.log('ok: a host with a token file booted, waited for its cluster, joined and started');
}
