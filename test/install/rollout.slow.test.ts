/** Upgrades, reboots and a stop of all hosts, with real packages and systemd. The tests share hosts, and each also runs alone. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { buildDeb } from '../../cli/packaging/deb.ts';
import manifest from '../../package.json' with { type: 'json' };
import { newestFormat } from '../../proto/format.ts';
import { openPage } from '../docs/outputs.ts';
import { qemuMissing } from '../e2e/cloud.ts';
import { notIsolated } from '../fabric/box.ts';
import { guestImage } from '../guest/guest.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { call } from '../upgrade/api.ts';
import { startContainers } from './containers.ts';

const missing = notIsolated() || lacking('systemd-container') || qemuMissing();
const withHosts = skipIf(test.serial, missing);
/** These run last, side by side. They share no host. */
const atTheEnd = skipIf(test, missing);
const work = mkdtempSync(join(tmpdir(), 'shoal-rollout-'));
let containers: Awaited<ReturnType<typeof startContainers>> | undefined;
test.after.always(async () => {
  await containers?.stop();
  rmSync(work, { recursive: true });
});

const once = (make) => {
  let made: unknown;
  return () => (made ??= make());
};

const [old, next] = [manifest.version, `0.${newestFormat + 1}.0`];
const oneAddress = { name: 'the one address', apiUrl: 'http://192.0.2.10:9700' };

/** The next release reads one more format level. Its agent crashes or hangs where a file in /etc says so. */
const makeNext = `
  cd /mnt/next
  sed -i 's/^Version: .*/Version: ${next}/' DEBIAN/control
  cd usr/lib/shoal
  rm -rf dist/bundle
  sed -i 's/"version": \\?"${old}"/"version": "${next}"/' package.json dist/package.json
  sed -i 's/newestFormat = ${newestFormat}/newestFormat = ${newestFormat + 1}/' dist/proto/format.js
  sed -i '2i [ "$1" != agent ] || { [ ! -e /etc/crash ] || exit 1; [ ! -e /etc/hang ] || exec sleep 3600; }' dist/cli/packaging/shoal
  dpkg-deb -Zzstd -z1 --build /mnt/next /mnt/srv/next.deb`;

/** SHOAL_TEST_DEB names a package to start from. */
const startLan = once(async () => {
  process.env.DPKG_DEB_COMPRESSOR_TYPE = 'none';
  const deb = process.env.SHOAL_TEST_DEB ?? buildDeb(join(work, 'old.deb'));
  containers = await startContainers();
  await containers.lan.sh(`
    cp ${deb} /mnt/srv/old.deb; dpkg-deb --raw-extract ${deb} /mnt/next; cp -a /mnt/next/usr/lib/shoal /mnt/srv/old
    ${makeNext}`);
  return containers;
});

const installs = { dpkg: 'dpkg --install /srv/old.deb', script: '/srv/old/install.sh' };

/** `ways` has the command that installs each host, by its number. */
const startCluster = async (ways) => {
  const { boot } = await startLan();
  const install = async ([number, way]) => {
    const host = await boot(`node${number}`);
    await host.sh(way);
    return { ...host, start: `--address 192.0.2.${number} --capacity 2G; systemctl start shoal` };
  };
  const hosts = await Promise.all(Object.entries(ways).map(install));
  const [first, ...others] = hosts;
  await first.sh(`shoal init ${first.start}`);
  await first.waitFor('shoal invite');
  const token = await first.sh('shoal invite --uses 9');
  await Promise.all(others.map((host) => host.sh(`shoal join ${token} ${host.start}`)));
  return hosts;
};
const threeHosts = once(() => startCluster({ 1: installs.script, 2: installs.dpkg, 3: installs.dpkg }));

/** Waits until the cluster is healthy. If the test fails, it prints what the hosts know. */
const use = async (t, cluster) => {
  const hosts = await cluster;
  const story = `shoal health 2>&1 || true
    journalctl -u 'shoal*' -o short-iso --no-hostname | grep -v '"level":"info"' | tail -n 40 | cut -c1-400`;
  t.teardown(async () => {
    if (!t.passed) for (const host of hosts) t.log(host.name, (await host.attempt(story)).out);
  });
  await hosts[0].sh('shoal health --wait 120');
  return hosts;
};

/** For each host, the release that runs, the one that is installed, and the format level. */
const stateOf = async (hosts) => {
  const listed = JSON.parse(await hosts[0].sh('shoal host list --output json'));
  const stateAt = async (host, at) =>
    `${listed[at].version} ${await host.sh('shoal --version')} ${JSON.parse(await host.sh('cat /var/lib/shoal/cluster.json')).format}`;
  return Promise.all(hosts.map(stateAt));
};
const at = (release, level = newestFormat) => `${release} ${release} ${level}`;
const guestsOn = (hosts) => Promise.all(hosts.map((host) => host.sh(`${findGuest} || true`)));
const findGuest = 'pgrep -f "qemu-system.* -[n]ame"';
const bootsOf = (hosts) => Promise.all(hosts.map(async (host) => Number(await host.sh(countBoots))));
const countBoots = 'journalctl --list-boots --quiet | wc -l';
const isTidy = 'test ! -e /var/lib/shoal/upgrade && test ! -e /etc/systemd/system/shoal-upgrade.service';

/** Prints its number of writes, and the longest in centiseconds. It runs in the first boot only, and ends at a failed write. */
const diskWriter = `#!/bin/sh
now() { read up _ </proc/uptime; now=\${up%.*}\${up#*.}; }
. /etc/record-tools
open_logs /written
count=0 longest=0
while rest 0.2 && now && begun=$now && echo $now >> /written && now; do
  [ $((now - begun)) -le $longest ] || longest=$((now - begun))
  count=$((count + 1))
  [ $((count % 10)) != 0 ] || echo "writer $count $longest." >/dev/console
done >/dev/null 2>&1 &`;

/** Far cheaper than the CLI. */
const curl = (path) =>
  `curl -sf --unix-socket /var/lib/shoal/admin/api.sock -H 'x-auth-token: local' http://local/cluster/v1${path}`;

/** A guest that writes to a replicated disk. */
const startWriter = once(async () => {
  const [{ lan }, [first]] = [await startLan(), await threeHosts()];
  await lan.sh(
    `cp ${await guestImage()} /mnt/srv/guest.qcow2; cat >/mnt/srv/writer <<'END'\n${diskWriter}\nEND`,
  );
  await first.sh(`
    shoal image create guest --file /srv/guest.qcow2
    shoal server create one --image guest --flavor m1.tiny --user-data /srv/writer --wait`);
  await writerLine(first);
});

const writerLine = (host, before?: string) =>
  until('the guest writes', async () => {
    const last = [...(await host.sh('shoal server console-log one')).matchAll(/^writer (\d+) (\d+)\./gm)].at(
      -1,
    );
    return last && last[0] !== before ? last : sleep(2_000, false);
  });

/** Runs `action` while the guest writes and a client uploads. Both must go on without a failure. */
const underLoad = async (t, host, action) => {
  await startWriter();
  const uploads = await startUploads(t, host);
  await action(uploads.token);
  const failures = await uploads.finish();
  const [, count, longest] = await writerLine(host, (await writerLine(host))[0]);
  t.log(`the longest of ${count} disk writes so far took ${longest / 100} s`);
  t.deepEqual(failures, []);
};

/** Uploads through the one address, which are never retried. */
const startUploads = async (t, host) => {
  const { token, projectId } = JSON.parse(await host.sh(`${curl('/admin/tokens')} --json {}`));
  await host.sh('shoal config set apiAddress 192.0.2.10');
  const box = `/object-store/v1/AUTH_${projectId}/box`;
  await until('the address answers', () =>
    call(oneAddress, token, 'PUT', box).catch(() => sleep(200, false)),
  );
  const failures = [];
  let [requests, slowestMs, isOver] = [0, 0, false];
  const uploads = (async () => {
    for (; !isOver; await sleep(100)) {
      const begunMs = performance.now();
      await call(oneAddress, token, 'PUT', `${box}/${requests++}`, randomBytes(70_000)).catch((error) =>
        failures.push(`${new Date().toJSON()} ${error.message} ${error.cause?.code ?? ''}`),
      );
      slowestMs = Math.max(slowestMs, performance.now() - begunMs);
    }
  })();
  const stop = () => {
    isOver = true;
    return uploads;
  };
  t.teardown(stop);
  return {
    token,
    async finish() {
      await stop();
      t.log(
        `${failures.length} of ${requests} uploads failed, and the slowest took ${Math.round(slowestMs)} ms`,
      );
      return failures;
    },
  };
};

withHosts(
  'upgrade: a host whose new release hangs returns by itself after a power cut, and --undo returns the others',
  async (t) => {
    const hosts = await use(t, threeHosts());
    const [, second, third] = hosts;
    await second.sh('touch /etc/hang');
    const upgrade = third.attempt('shoal upgrade --package /srv/next.deb --wait 600');
    const early = await Promise.race([upgrade, second.waitFor('pgrep -fx "sleep 3600"')]);
    if (early.err) t.fail(early.err);
    // Processes die one by one, and the script must not see the others go.
    await second.sh('systemctl kill --signal=STOP shoal-upgrade');
    await second.kill();
    const { status, err } = await upgrade;
    await second.sh('rm /etc/hang');
    t.not(status, 0);
    t.regex(err, /has stopped, with 1 of 3 .* node2 has failed: .* was interrupted/);
    t.deepEqual(await stateOf(hosts), [at(next), at(old), at(old)]);
    await third.waitFor('shoal health | grep "upgrade to .* has stopped"');
    // node1 reads a newer format, but does not say so yet.
    t.notRegex((await third.attempt('shoal health')).out, /not upgraded yet/);

    await underLoad(t, third, () => third.sh('shoal upgrade --undo --wait 600'));
    t.deepEqual(await stateOf(hosts), Array(3).fill(at(old)));
    for (const host of hosts) await host.waitFor(isTidy);
    t.regex(await second.sh('dpkg --list shoal'), new RegExp(`^ii +shoal +${old} `, 'm'));
  },
);

withHosts(
  'upgrade: hosts of both kinds take a .deb under load, and then the format level rises',
  async (t) => {
    const hosts = await use(t, threeHosts());
    await underLoad(t, hosts[2], async (token) => {
      await t.throwsAsync(
        call(oneAddress, token, 'POST', '/cluster/v1/admin/upgrade', { path: '/srv/next.deb' }),
        {
          code: 404,
        },
      );
      const before = await guestsOn(hosts);
      t.is(before.filter(Boolean).length, 1);
      const page = openPage(t, 'docs/operate/upgrades.md');
      const upgrade = page.sections
        .get('Upgrade all hosts')
        .replace(/shoal_VERSION.*/, '/srv/next.deb --wait 600');
      // The manual names no release that does not exist.
      await page.watch(async (commands) => (await hosts[2].sh(commands)).replaceAll(next, old))(upgrade);
      for (const host of hosts)
        await host.waitFor(`${isTidy} && grep 'format": ${newestFormat + 1}' /var/lib/shoal/cluster.json`);
      t.deepEqual(await guestsOn(hosts), before);
    });
    t.deepEqual(await stateOf(hosts), Array(3).fill(at(next, newestFormat + 1)));
    t.regex((await hosts[0].attempt('shoal upgrade --undo')).err, /it has finished on all hosts/);
  },
);

withHosts(
  'reboot: all hosts reboot once, also the one that began it, and the guest keeps running',
  async (t) => {
    const hosts = await use(t, threeHosts());
    const [first, second] = hosts;
    const before = await bootsOf(hosts);
    await underLoad(t, first, async () => {
      await first.sh('shoal host reboot --all');
      await second.waitFor('shoal health | grep "reboot of all hosts is running"');
      await second.waitFor(`${curl('/rollout')} | grep -E '"state":"(done|stopped)"'`);
      t.like(JSON.parse(await second.sh(curl('/rollout'))).rollout, { state: 'done' });
    });
    t.deepEqual(
      await bootsOf(hosts),
      before.map((count) => count + 1),
    );
  },
);

atTheEnd('cluster stop: all hosts power off once, and the guest starts again where it was', async (t) => {
  const hosts = await use(t, threeHosts());
  await startWriter();
  const runs = async () => (await guestsOn(hosts)).map(Boolean);
  const [before, ran] = [await bootsOf(hosts), await runs()];
  // The command ends with its host.
  await hosts[0].attempt('shoal cluster stop');
  for (const [at, host] of hosts.entries()) await host.waitFor(`test $(${countBoots}) -gt ${before[at]}`);
  await hosts[ran.indexOf(true)].waitFor(findGuest);
  await hosts[0].sh('shoal health --wait 120');
  t.deepEqual(await runs(), ran);
  t.deepEqual(
    await bootsOf(hosts),
    before.map((count) => count + 1),
  );
});

atTheEnd('upgrade: a lone host refuses bad packages, and returns from a tarball that crashes', async (t) => {
  const { lan } = await startLan();
  const packing = lan.sh(`
    cd /mnt/srv
    tar -c -C /mnt/next/usr/lib shoal | gzip -1 >next.tar.gz
    head -c 3000000 next.deb >cut.deb`);
  const [[host]] = await Promise.all([use(t, startCluster({ 4: installs.script })), packing]);
  const upgrade = async (file) => (await host.attempt(`shoal upgrade --package /srv/${file} --wait 600`)).err;
  t.regex(await upgrade('cut.deb'), /cut.deb: it is damaged/);
  t.regex(await upgrade('old.deb'), /All hosts run this release already/);
  t.regex((await host.attempt('shoal host reboot --all')).err, /node4: the cluster has no quorum without it/);
  await host.sh('touch /etc/crash');
  t.regex(await upgrade('next.tar.gz'), /node4 has failed: .* did not start/);
  t.deepEqual(await stateOf([host]), [at(old)]);
});
