/** Three real agents, and a Debian guest with Secure Boot that has sealed a secret in its TPM. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { connectIn, machineFiles } from '../../../agent/hypervisor/machine-folder.ts';
import { findMachineProcess, killMachine } from '../../../agent/hypervisor/machine-process.ts';
import { minuteMs } from '../../../proto/units.ts';
import { secureGuestImage, secureGuestMissing } from '../../hypervisors/secure-guest.ts';
import { skipIf } from '../../skip.ts';
import { until } from '../../until.ts';
import { obstacle, openCluster, textOf } from './guest-cluster.ts';

skipIf(test, obstacle ?? secureGuestMissing())(
  'a guest with Secure Boot unseals its secret after a failover and a live migration',
  async (t) => {
    t.timeout(30 * minuteMs);
    const cleanUp = new AsyncDisposableStack();
    t.teardown(() => cleanUp.disposeAsync());
    const { hosts, call } = await openCluster(cleanUp);
    const image = await call('POST', '/image/v2/images', {
      ...{ name: 'secure', disk_format: 'qcow2', container_format: 'bare' },
      ...{ hw_firmware_type: 'uefi', os_secure_boot: 'required', hw_tpm_version: '2.0' },
    });
    await call('PUT', `/image/v2/images/${image.id}/file`, undefined, readFileSync(await secureGuestImage()));
    const request = { name: 'secure', imageRef: image.id, flavorRef: '1' };
    const { id } = (await call('POST', '/compute/v2.1/servers', { server: request })).server;
    const path = `/compute/v2.1/servers/${id}`;
    const folderOn = (host) => join(host.dataDir, 'machines', id);
    const runsOnOther = (previous) =>
      until('the server runs', async () => {
        const { server } = await call('GET', path);
        if (server.status === 'ERROR') throw new Error(server.fault.message);
        const host = hosts.find(({ name }) => name === server['OS-EXT-SRV-ATTR:host']);
        await sleep(300);
        return server.status === 'ACTIVE' && !server['OS-EXT-STS:task_state'] && host !== previous && host;
      });
    const bootOn = async (host) => {
      const said = /secure-guest: (Secure boot \w+).*secure-guest: (\w*sealed) (\S*)\./s;
      return (
        await until('the boot', () => said.exec(textOf(join(folderOn(host), 'console.log'))), 10 * minuteMs)
      ).slice(1);
    };

    const first = await runsOnOther();
    const [mode, deed, secret] = await bootOn(first);
    t.deepEqual([mode, deed, secret.length], ['Secure boot enabled', 'sealed', 36]);
    // The manual allows the last seconds to be lost. The periodic save, every 15 s, would mostly come too late.
    await sleep(5_000);
    await Promise.all([first.cutPower(), killMachine(await findMachineProcess(folderOn(first), id))]);
    const second = await runsOnOther(first);
    t.deepEqual(await bootOn(second), [mode, 'unsealed', secret]);

    await call('POST', `${path}/action`, { 'os-migrateLive': { host: null, block_migration: 'auto' } });
    const third = await runsOnOther(second);
    const serial = await connectIn(folderOn(third), machineFiles.serial);
    cleanUp.defer(() => void serial.destroy());
    serial.resume().write('echo "migrated: $(tpm2 unseal -c 0x81000010 -p pcr:sha256:7)."\n');
    const log = () => textOf(join(folderOn(third), 'console.log'));
    t.is((await until('the answer', () => /migrated: ([\w-]*)\./.exec(log())))[1], secret);
    t.notRegex(log(), /secure-guest/, 'it has not booted again');
  },
);
