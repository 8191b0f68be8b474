/** An outside client logs in to a guest through its floating IP, and sends a megabyte there and back. */
import { randomBytes, randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import test from 'ava';
import { run } from '../../cli/guest/run.ts';
import { specOf } from '../conform/hypervisor.ts';
import { sh } from '../fabric/box.ts';
import { openLab, subnet, withoutAudits } from '../fabric/lab.ts';
import { guestImage } from '../guest/guest.ts';
import { machinesDirectory, openDriver, runInGuest } from '../hypervisors/real-qemu.ts';
import { untilBooted } from './booted.ts';

test('SSH through a floating IP carries data both ways', async (t) => {
  await sh('ip link add outside up type bridge');
  const lab = await openLab(['a'], { runtime: withoutAudits(), providers: { public: 'outside' } });
  t.teardown(lab.close);
  const { internet, external } = await lab.outside();
  const network = lab.network([subnet('10.0.0.0/24')]);
  const port = lab.portOn(network, ['10.0.0.5'], { hostId: 'a' });
  network.ports.push(port);
  const router = lab.router([network], external, ['203.0.113.10']);
  router.floatingIps.push({ address: '203.0.113.50', portId: port.id, fixedAddress: '10.0.0.5' });

  const directory = machinesDirectory(t);
  const driver = await openDriver(directory, lab.hosts.a);
  const id = randomUUID();
  const link = { kind: 'fabric', networkId: network.id };
  const nics = [{ id: port.id, macAddress: port.macAddress, mtu: network.mtu, link }];
  await driver.define({ ...specOf(id, await guestImage(), 'guest'), nics }, new AbortController().signal);
  await driver.setPower(id, 'running');
  await untilBooted(driver, id);

  const [key, sent, received] = ['key', 'sent', 'received'].map((name) => `/tmp/${id}.${name}`);
  await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', key]);
  await runInGuest(
    driver,
    id,
    `echo ${readFileSync(`${key}.pub`, 'utf8').trim()} >/root/.ssh/authorized_keys`,
  );
  writeFileSync(sent, randomBytes(2 ** 20));
  const ssh = `ssh -F /dev/null -i ${key} -oBatchMode=yes -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null`;
  await internet.sh(`timeout 25 ${ssh} root@203.0.113.50 cat <${sent} >${received}`);
  t.true(readFileSync(received).equals(readFileSync(sent)));
});
