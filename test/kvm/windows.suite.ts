/** A machine with Hyper-V enlightenments, Secure Boot and a TPM starts, and its memory can be saved and loaded. */
import { randomUUID } from 'node:crypto';
import { MiB, minuteMs } from '../../proto/units.ts';
import { machinesDirectory, openDriver, withQemu } from '../hypervisors/real-qemu.ts';

withQemu(
  'a machine for Windows has enlightenments, Secure Boot and a TPM, and can be migrated',
  async (t) => {
    t.timeout(10 * minuteMs);
    const [driver, id, { signal }] = [
      await openDriver(machinesDirectory(t)),
      randomUUID(),
      new AbortController(),
    ];
    t.is(driver.name, 'qemu-kvm');
    const hardware = { osType: 'windows', firmware: 'uefi', chipset: 'q35', secureBoot: true, tpm: true };
    const disks = [{ id: 'root', source: { kind: 'blank', sizeBytes: MiB } }];
    const spec = {
      id,
      vcpus: 1,
      memoryMiB: 256,
      hardware,
      hasTablet: true,
      disks,
      nics: [],
      configDrive: null,
    };
    const { enlightenments } = await driver.define(spec, signal);
    for (const name of ['hv-relaxed', 'hv-vapic', 'hv-time', 'hv-stimer'])
      t.true(enlightenments.includes(name), name);
    await driver.setPower(id, 'running');
    const twin = await driver.describe(id);
    await driver.suspend(id, signal);
    await driver.restore(id, signal);
    t.is(await driver.power(id), 'paused');
    const definition = { ...twin.definition, enlightenments: ['hv-evmcs'] };
    await t.throwsAsync(driver.defineTwin({ ...twin, definition }, 1), { message: /KVM lacks hv-evmcs/ });
  },
);
