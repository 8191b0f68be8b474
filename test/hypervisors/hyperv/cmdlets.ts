/** What the test cmdlets do, with the defaults and refusals of Hyper-V. A VM runs in QEMU, straight from its VHDX. */
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../../../cli/guest/run.ts';
import { GiB, KiB, MiB } from '../../../proto/units.ts';
import { bootGuest } from '../remote/guest.ts';
import { freeDiskBytes, freeMemoryBytes, networks } from '../remote/test-host.ts';

const refusal = (errorId: string, message: string) => Object.assign(new Error(message), { errorId });
const check = (holds: unknown, message: string) => {
  if (!holds) throw refusal('InvalidParameter', message);
};

export const openCmdlets = (folder: string) => {
  const objects = new Map();
  const starts = { mode: 'work', hung: 0 };
  const add = (kind: string, fields: object) => {
    const Id = randomUUID();
    return objects.set(Id, { ...fields, kind, Id }).get(Id);
  };
  const all = (kind: string, vm?) =>
    [...objects.values()].filter((each) => each.kind === kind && (!vm || each.vmId === vm.Id));
  const fileOf = (path: string) => join(folder, 'drives', path.replaceAll('\\', '/'));
  const powerOf = (vm) => vm.guest?.power ?? 'off';
  const expect = (vm, ...powers: string[]) => {
    if (!powers.includes(powerOf(vm)))
      throw refusal(
        'InvalidState',
        'The operation cannot be performed while the object is in its current state.',
      );
  };
  const shown = ({ Id, Name, Path, MacAddress }) => ({ Id, Name, Path, MacAddress });
  const memoryOf = (vm) => (powerOf(vm) === 'off' ? 0 : vm.MemoryStartupBytes);
  const shownVm = (vm) => ({
    MemoryAssigned: memoryOf(vm),
    Id: vm.Id,
    Name: vm.Name,
    Generation: vm.Generation,
    AutomaticCheckpointsEnabled: vm.AutomaticCheckpointsEnabled,
    State: { running: 'Running', paused: 'Paused', off: 'Off' }[powerOf(vm)],
  });
  const list =
    (kind: string) =>
    ({ VM }) =>
      all(kind, VM).map(shown);
  const readDisk = async (path: string) =>
    JSON.parse(await run('qemu-img', ['info', '-U', '--output=json', '-f', 'vhdx', fileOf(path)]));
  const checkIso = (path: string) =>
    check(path.endsWith('.iso') && existsSync(fileOf(path)), `No ISO file ${path}`);
  const macOf = ({ MacAddress }) => MacAddress.toLowerCase().match(/../g).join(':');
  for (const Name of Object.values(networks)) add('switch', { Name });

  const cmdlets = {
    'Get-VMHost': () => [{ LogicalProcessorCount: 4, MemoryCapacity: 16 * GiB }],
    'Get-CimInstance': ({ ClassName }) =>
      check(ClassName === 'Win32_OperatingSystem', ClassName) ?? [
        { FreePhysicalMemory: all('VM').reduce((free, vm) => free - memoryOf(vm), freeMemoryBytes) / KiB },
      ],
    'Get-Volume': () => [
      {
        Size: 100 * GiB,
        SizeRemaining: all('disk').reduce(
          (free, { Path }) => free - (statSync(fileOf(Path), { throwIfNoEntry: false })?.size ?? 0),
          freeDiskBytes,
        ),
      },
    ],
    'Get-VMSwitch': list('switch'),
    'Get-VM': () => all('VM').map(shownVm),
    'New-VM'(args) {
      check(args.MemoryStartupBytes % (2 * MiB) === 0, 'The memory is not aligned to 2 MB');
      mkdirSync(join(fileOf(args.Path), args.Name, 'Virtual Machines'), { recursive: true });
      const vm = add('VM', {
        ...args,
        ProcessorCount: 1,
        AutomaticCheckpointsEnabled: true,
        EnableSecureBoot: 'On',
      });
      add('adapter', { vmId: vm.Id, MacAddress: '000000000000' });
      if (args.Generation === 1) add('dvd', { vmId: vm.Id });
      return [shownVm(vm)];
    },
    'Set-VM': ({ VM, ...args }) => expect(VM, 'off') ?? void Object.assign(VM, args),
    'Set-VMFirmware': ({ VM, ...args }) =>
      check(VM.Generation === 2, 'No firmware') ?? void Object.assign(VM, args),
    'Set-VMComPort'({ VM, Number: port, Path }) {
      VM.pipe = /^\\\\\.\\pipe\\([\w-]+)$/.exec(Path)?.[1];
      check(port === 1 && VM.pipe, `Not a named pipe: ${Path}`);
    },
    'Remove-VM'({ VM, Force }) {
      check(Force, 'Cannot ask for confirmation');
      expect(VM, 'off');
      for (const each of objects.values()) if (each === VM || each.vmId === VM.Id) objects.delete(each.Id);
    },
    async 'Start-VM'({ VM }) {
      expect(VM, 'off');
      if (starts.mode === 'fail') throw refusal('OutOfMemory', 'Not enough memory in the system');
      if (starts.mode === 'hang') await new Promise(() => starts.hung++);
      if (VM.ProcessorCount > 4)
        throw refusal(
          'OperationFailed',
          'The processor settings for the virtual machine are incompatible with the host.',
        );
      check(!VM.AutomaticCheckpointsEnabled, 'An automatic checkpoint would take the place of the disk');
      const drives = [
        ...all('disk', VM).map(({ Path }) => `format=vhdx,file=${fileOf(Path)}`),
        ...all('dvd', VM).flatMap(({ Path }) =>
          Path ? `media=cdrom,index=2,format=raw,file=${fileOf(Path)}` : [],
        ),
      ];
      VM.guest = await bootGuest({
        vcpus: VM.ProcessorCount,
        memoryMiB: VM.MemoryStartupBytes / MiB,
        drives,
        macAddresses: all('adapter', VM).map(macOf),
        more: VM.pipe ? ['-serial', `unix:${folder}/CoreFxPipe_${VM.pipe},server=on,wait=off`] : [],
      });
    },
    async 'Stop-VM'({ VM, TurnOff, Force }) {
      check(Force, 'Cannot ask for confirmation');
      if (powerOf(VM) !== 'off')
        await (TurnOff ? VM.guest.kill() : (expect(VM, 'running') ?? VM.guest.shutDown()));
    },
    'Suspend-VM': ({ VM }) => expect(VM, 'running') ?? VM.guest.setPaused(true),
    'Resume-VM': ({ VM }) => expect(VM, 'paused') ?? VM.guest.setPaused(false),
    'Remove-VMSavedState': ({ VM }) => expect(VM, 'saved'),
    'Get-VMHardDiskDrive': list('disk'),
    async 'Add-VMHardDiskDrive'({ VM, ControllerType, Path, Passthru }) {
      check(
        ControllerType === (VM.Generation === 1 ? 'IDE' : 'SCSI'),
        `It cannot boot from ${ControllerType}`,
      );
      const { size, blocks } = statSync(fileOf(Path));
      check(
        Path.endsWith('.vhdx') && blocks * 512 >= size,
        'A virtual hard disk must be a VHDX, and must not be sparse',
      );
      const disk = add('disk', { vmId: VM.Id, Path, sizeBytes: (await readDisk(Path))['virtual-size'] });
      return Passthru ? [shown(disk)] : [];
    },
    'Get-VMDvdDrive': list('dvd'),
    'Add-VMDvdDrive': ({ VM, Path }) => checkIso(Path) ?? void add('dvd', { vmId: VM.Id, Path }),
    'Set-VMDvdDrive': ({ VMDvdDrive, Path }) => checkIso(Path) ?? void Object.assign(VMDvdDrive, { Path }),
    'Get-VMNetworkAdapter': list('adapter'),
    'Add-VMNetworkAdapter'({ VM, Name, StaticMacAddress: MacAddress, Passthru }) {
      expect(VM, 'off');
      check(/^[0-9A-F]{12}$/.test(MacAddress), `Not a MAC address: ${MacAddress}`);
      const adapter = add('adapter', { vmId: VM.Id, Name, MacAddress });
      return Passthru ? [shown(adapter)] : [];
    },
    'Connect-VMNetworkAdapter': ({ VMNetworkAdapter, VMSwitch }) =>
      void Object.assign(VMNetworkAdapter, { switchName: VMSwitch.Name }),
    'Remove-VMNetworkAdapter': ({ VMNetworkAdapter }) => void objects.delete(VMNetworkAdapter.Id),
    'Get-VMSnapshot': list('checkpoint'),
    /** The guest goes on in its open file, under the name of a differencing disk. A copy takes the old name. */
    async 'Checkpoint-VM'({ VM, SnapshotName }) {
      const [disk] = all('disk', VM);
      const { Path } = disk;
      add('checkpoint', { vmId: VM.Id, Name: SnapshotName, parentPath: Path });
      disk.Path = Path.replace(/\.a?vhdx$/, `_${randomUUID()}.avhdx`);
      renameSync(fileOf(Path), fileOf(disk.Path));
      const work = () => run('cp', ['--sparse=never', fileOf(disk.Path), fileOf(Path)]);
      await (VM.guest?.whileStill(work) ?? work());
    },
    'Remove-VMSnapshot'({ VMSnapshot: { Id, vmId, parentPath: Path } }) {
      const [disk] = all('disk', objects.get(vmId));
      renameSync(fileOf(disk.Path), fileOf(Path));
      disk.Path = Path;
      objects.delete(Id);
    },
  };

  /** Objects arrive as their ids. */
  const execute = async (name: string, args: object) => {
    const resolved = Object.entries(args).map(([key, value]) => [key, objects.get(value) ?? value]);
    return cmdlets[name](Object.fromEntries(resolved));
  };
  return { objects, starts, add, all, fileOf, powerOf, macOf, execute };
};
