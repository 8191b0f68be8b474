/** The README's five commands from three bare hosts to a shell in a server, on hosts with one interface. */
import { readFileSync } from 'node:fs';
import test from 'ava';
import { wasMachineBusy } from '../chaos/machine-load.ts';
import { qemuMissing } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { openManual } from './manual.ts';

const commands = /^\.\/install\.sh --init.*?(?=\n```)/ms
  .exec(readFileSync('README.md', 'utf8'))[0]
  .split('\n')
  .map((line) => line.replace(/ +#.*/, ''));
const sshBanner = (address) => `timeout 60 bash -c 'head -c 4 </dev/tcp/${address}/22'`;

skipIf(test, qemuMissing() || (process.getuid() !== 0 && 'it needs root'))(
  'five commands end in a shell, and a member gets a server on the LAN and its clone',
  async (t) => {
    const image = await guestImage();
    const manual = await openManual(t);
    const { on } = manual;
    // node9 only stands for the LAN's router. The address of node2 is in the range.
    await on('node9', 'ip address add 198.51.100.1 dev lo');
    await on('node2', 'ip address add 192.0.2.100/24 dev eth0');
    for (const name of ['node1', 'node2', 'node3']) await on(name, 'ip route add default via 192.0.2.9');
    const settingsOf = (name) => on(name, 'ip -4 -brief address; ip route');
    const before = await settingsOf('node2');
    t.is(commands.length, 5);
    const [init, second, third, health, launch] = commands;

    await t.throwsAsync(on('node1', init.replaceAll('192.0.2', '203.0.113')), {
      message: /in no network.*another --lan/s,
    });
    const join = (await on('node1', init)).split('\n').at(-1);
    for (const line of [second, third]) t.is(join.replace(/\S+$/, 'TOKEN'), line);
    await Promise.all([on('node2', join), on('node3', join)]);
    t.regex(await on('node1', health), /^green: 3 of 3/);

    const inGuest = 'ping -c 1 198.51.100.1 && hostname';
    const shell = await on(
      'node2',
      `${launch.replace('debian-13', image)} --name dory -- '${inGuest}' </dev/null`,
    );
    t.regex(shell, /bytes from 198\.51\.100\.1.*^dory$/ms);
    const server = JSON.parse(await on('node1', 'shoal server show dory --output json'));
    const address = server.metadata['shoal:floating-ip'];
    t.regex(address, /^192\.0\.2\.10[1-5]$/);
    await until('health has no fault of the cluster', { catches: true }, async () => {
      const { details } = JSON.parse(await on('node1', 'shoal health --output json'));
      const fault = details.find(({ code }) => code !== 'GUESTS_WAIT_FOR_CPU' || !wasMachineBusy());
      if (fault) throw new Error(fault.text);
      return true;
    });

    await on(
      'node1',
      `shoal image set ${server.image.id} --visibility public
      shoal project create research
      echo a-long-test-password | shoal user create member --project research --password-file -`,
    );
    const asMember = (command) =>
      on(
        'node1',
        `export OS_AUTH_URL=http://192.0.2.1:9700/identity/v3 OS_PROJECT_NAME=research
        export OS_USERNAME=member OS_PASSWORD=a-long-test-password
        shoal ${command} </dev/null`,
      );
    const look = 'echo kept >note; sync; nproc; cat /sys/block/vda/size; ping -c 1 198.51.100.1';
    const onLan = `launch ${server.image.id} --name web --network public --cpus 2 --memory 200 --disk 3 -- '${look}'`;
    await t.throwsAsync(asMember(onLan), { message: /shoal network share/ });
    await on('node1', 'shoal network share public research');
    t.regex(await asMember(onLan), /^2\n6291456\n.*bytes from/s);
    await asMember('server clone web twin --wait');
    t.is(await asMember("server ssh twin -- 'cat note; hostname'"), 'kept\ntwin');
    const { addresses } = JSON.parse(await asMember('server show twin --output json'));
    t.is(await on('node9', sshBanner(addresses.public[0].addr)), 'SSH-');

    for (const name of ['node1', 'node2', 'node3'])
      await on(name, 'kill -9 $(cut -d" " -f1 /var/lib/shoal/agent.lock)');
    for (const name of ['node1', 'node2', 'node9']) t.is(await on(name, sshBanner(address)), 'SSH-', name);
    await on('node9', 'ip neighbor flush all; ping -c 1 -w 20 192.0.2.2');
    t.is(await settingsOf('node2'), before);
  },
);
