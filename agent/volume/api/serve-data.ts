/** `PUT /volumes/{id}/shoal-data`: writes into a volume that nothing uses, for `shoal server import`. */
import { decodeFrames } from '../../../proto/disk-stream.ts';
import { ShoalError } from '../../../proto/error.ts';
import { volumeRoutes } from '../../../proto/rest/volume.ts';
import { keyedSerial } from '../../base/serial.ts';
import type { Extent } from '../../disk/port.ts';
import { requestsMax } from '../../http/limits.ts';
import { requireRoom } from '../../membership/storage-room.ts';
import { invalidInput, invalidVolume } from '../errors.ts';
import { writeBytesMax } from '../limits.ts';
import { volumes } from '../model/collections.ts';
import { requireDisk } from '../model/status.ts';
import type { Call, Serve } from './call.ts';

const writableDisk = async ({ store, caller, id }: Call): Promise<string> => {
  const volume = await volumes.require(store.reader(), caller, id);
  if (volume.isReadOnly) throw invalidVolume(`Volume ${id} is read-only.`);
  return requireDisk(volume, false, 'be written');
};

async function* extentsOf(call: Call, diskId: string): AsyncGenerator<Extent> {
  let total = 0;
  for await (const frame of decodeFrames(call.stream)) {
    if ('message' in frame) throw invalidInput('The body may hold only data.');
    total += frame.bytes.length;
    if (total > writeBytesMax)
      throw new ShoalError('TOO_LARGE', `One request can write at most ${writeBytesMax} bytes.`);
    yield frame;
  }
  // The client decides how long the body takes, and the volume may have been attached or transferred meanwhile.
  if ((await writableDisk(call)) !== diskId)
    throw new ShoalError('CONFLICT', `Volume ${call.id} got other content while it was written.`);
}

export const serveData = (serve: Serve): void => {
  /** A project gets one write at a time on each host, which bounds the memory for packs. */
  const writes = keyedSerial('volume writes of', requestsMax);
  serve(volumeRoutes.writeVolumeData, async (call) => {
    const { caller, disks, signal } = call;
    const diskId = await writableDisk(call);
    requireRoom(call.members, 'write to the volume');
    await writes.run(caller.projectId, () => disks.update(diskId, extentsOf(call, diskId), signal), signal);
    call.record('volume.write', call.id, undefined, 'done');
    return {};
  });
};
