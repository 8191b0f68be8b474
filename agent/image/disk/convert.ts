/** Unpacks an image and converts it to qcow2. Each intermediate file is inspected before a tool opens it. */
import { open, rm, stat } from 'node:fs/promises';
import type { Finding } from '../../../proto/disk-format/finding.ts';
import type { Declared } from '../inspect.ts';
import { packagingLayersMax } from '../limits.ts';
import { tooShort } from './faults.ts';
import { localFileView } from './file-view.ts';
import { identify, unusable } from './identify.ts';
import { unpack } from './unpack.ts';
import type { Workspace } from './workspace.ts';

/** QEMU before 10.0 would cut a VHD from Azure or VirtualBox down to its whole cylinders. */
const qemuFormats: Readonly<Record<string, string>> = {
  vhd: 'vpc,force_size_calc=current_size',
  ploop: 'parallels',
};

/** Of `qemu-img check`: consistent, only leaked clusters, and a format that has no check. */
const soundStatuses = [0, 3, 63];

/** Whether the disk has data beyond the file's end, which qemu-img would read as zeros. */
const isCutOff = async (workspace: Workspace, name: string, input: readonly string[]): Promise<boolean> => {
  const { size } = await stat(workspace.pathOf(name));
  const map = await workspace.saveOutput(['qemu-img', 'map', '--output=json', ...input], [name]);
  await using extents = await open(workspace.pathOf(map));
  for await (const line of extents.readLines()) {
    const [, length, offset] = /"length": (\d+).*"data": true.*"offset": (\d+)/.exec(line) ?? [];
    if (Number(offset) + Number(length) > size) return true;
  }
  return false;
};

export const convert = async (
  workspace: Workspace,
  source: AsyncIterable<Uint8Array>,
  declared: Declared,
): Promise<{ readonly path: string; readonly finding: Finding }> => {
  const inspect = async (name: string, as: Declared) => {
    const path = workspace.pathOf(name);
    return { name, path, finding: await identify(await localFileView(path), as) };
  };

  let file = await inspect(await workspace.save(source), declared);
  for (let layers = 0; file.finding.isArchive; layers++) {
    if (layers === packagingLayersMax)
      throw unusable(`it is compressed or packed more than ${packagingLayersMax} times`);
    const inner = await unpack(workspace, file.name, file.finding.format);
    await rm(file.path);
    file = await inspect(inner, declared);
  }

  const { format } = file.finding;
  if (format === 'iso') return file;
  // With the format stated, QEMU does not guess it.
  const input = ['--image-opts', `driver=${qemuFormats[format] ?? format},file.filename=${file.name}`];
  await workspace.run(['qemu-img', 'check', '-q', ...input], [file.name], soundStatuses);
  if (format === 'qcow2') return file;
  if (format !== 'raw' && (await isCutOff(workspace, file.name, input))) throw unusable(tooShort(format));
  const output = await workspace.create();
  await workspace.run(['qemu-img', 'convert', '-O', 'qcow2', ...input, output], [file.name, output]);
  return inspect(output, { diskFormat: 'qcow2', containerFormat: 'bare' });
};
