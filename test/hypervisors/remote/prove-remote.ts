/**
 * All that the three remote drivers are tested for in the same way. With SHOAL_HYPERVISOR_CONFIG, only the conformance
 * suite runs, on the host of that file: the other tests need a host that they can break and look into.
 */
import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import test from 'ava';
import { type HypervisorSubject, proveHypervisor } from '../../conform/hypervisor.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { guestFor } from '../guests.ts';
import { nicOn, type Remote } from './bench.ts';
import { proveAgent } from './prove-agent.ts';
import { proveFaults, proveTrust } from './prove-faults.ts';
import { proveMachines } from './prove-machines.ts';
import { networks, scratchFolder, type TestHost } from './test-host.ts';

const configFile = process.env.SHOAL_HYPERVISOR_CONFIG;

export const withTestHost = configFile ? () => undefined : test.serial;

const subjectOf = async (remote: Remote, settings, host?: TestHost): Promise<HypervisorSubject> => {
  const [network] = Object.keys(settings.networks ?? {});
  if (!network) throw new Error(`Add a network to hypervisors.${remote.name}.networks`);
  const nics = [nicOn(network, 0), nicOn(network, 1)];
  const open = async (directory: string) => {
    const driver = await remote.open({ runtime: fakeRuntime() }, { ...settings, directory });
    if ('refusal' in driver) throw new Error(driver.refusal);
    return driver;
  };
  return {
    open,
    directory(t) {
      const directory = scratchFolder();
      t.teardown(async () => {
        const last = await open(directory);
        try {
          for (const id of await last.list()) await last.destroy(id);
          rmSync(directory, { recursive: true });
          assert.deepEqual((await host?.violations()) ?? [], []);
        } finally {
          await last.close();
          await host?.stop();
        }
      });
      return directory;
    },
    baseFile: await guestFor('remote'),
    nic: (index) => nics[index],
    runsGuests: !host || remote.runsGuests,
    guestOutput: host?.guestOutput,
    checkNetwork:
      host &&
      (async (_driver, id) =>
        assert.deepEqual((await host.describe(id)).nics, [`${nics[0].macAddress} ${networks.lab}`])),
  };
};

export const proveRemote = async (remote: Remote): Promise<void> => {
  const host = configFile ? undefined : await remote.startHost();
  const settings = host?.settings ?? JSON.parse(readFileSync(configFile, 'utf8')).hypervisors[remote.name];
  await proveHypervisor(remote.name, await subjectOf(remote, settings, host));
  if (configFile) return;
  proveMachines(remote);
  proveFaults(remote);
  if (remote.name !== 'hyperv') proveTrust(remote);
  proveAgent(remote);
};
