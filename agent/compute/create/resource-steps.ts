/** The steps of `create-saga.ts` that give a server its record, its quota, its disks and its ports. */

import { buildFaults } from '../../../proto/build-faults.ts';
import { ShoalError } from '../../../proto/error.ts';
import type { SagaStep } from '../../flow/port.ts';
import type { Caller } from '../../volume/port.ts';
import { deleteFirmware, hasFirmware, rowOf } from '../record/firmware-rows.ts';
import { bootKey, indexPartition } from '../record/records.ts';
import { bindingOf, releasePorts } from '../server/server-ports.ts';
import { type CreateParts, type CreateState, markFailed } from './create-state.ts';

const callerOf = ({
  server: { projectId, userId },
  isAdmin = false,
  originalId,
  copiedAtMs,
}: CreateState): Caller => ({
  projectId,
  userId,
  isAdmin,
  originalId,
  copiedAtMs,
});

export const resourceSteps = (parts: CreateParts): SagaStep<CreateState>[] => {
  const { records, ports } = parts;

  const deleteCopies = async ({ server, copies }: CreateState): Promise<void> => {
    if (!copies) return;
    for (const { diskId } of copies) await parts.disks.delete(diskId);
    await deleteFirmware(records, server.id);
  };

  return [
    {
      name: 'record',
      async act(state) {
        const { server, boot } = state;
        await records.boots.put(server.id, bootKey, boot);
        await records.index.put(indexPartition(server.id), server.id, { projectId: server.projectId });
        await records.servers.change(server.projectId, server.id, (current) => current ?? server);
        return state;
      },
      async undo({ server, isRecorded }) {
        if (isRecorded) return markFailed(parts, server, buildFaults.notHandedOver);
        await records.servers.change(server.projectId, server.id, () => undefined);
        await parts.serverQuota.release(server);
        await records.index.delete(indexPartition(server.id), server.id);
        await records.boots.delete(server.id, bootKey);
      },
    },
    {
      name: 'admit',
      async act(state) {
        const { server, volumes = [] } = state;
        if (server.needsAdmission) await parts.serverQuota.admit(server);
        await parts.groups.join(server);
        await parts.bootVolumes.reserve(callerOf(state), server, volumes);
        return state;
      },
      async undo({ server, volumes = [], isRecorded }) {
        // A server that stays in ERROR keeps its volumes until it is deleted.
        if (!isRecorded && volumes.length > 0) await parts.volumes.attachments.terminate(server.id);
      },
    },
    {
      name: 'copies',
      async act(state) {
        const { server, copies } = state;
        if (!copies) return state;
        const { id, projectId } = server;
        for (const { diskId, source } of copies) {
          const { sizeBytes } = await parts.disks.describe(source);
          await parts.disks.create({ id: diskId, projectId, sizeBytes, source: { snapshot: source } });
        }
        if (hasFirmware(state)) await records.uefiVariables.put(id, bootKey, rowOf(state));
        // A deletion may have looked for the disks before they existed.
        const now = await records.servers.get(projectId, id);
        if (!now || now.wanted === 'deleted') await deleteCopies(state);
        return state;
      },
      async undo(state) {
        if (!state.isRecorded) await deleteCopies(state);
      },
    },
    {
      name: 'ports',
      async act(state) {
        const { server, nics = [], isAdmin = false } = state;
        for (const nic of nics)
          await ports.attach(
            { projectId: server.projectId, isAdmin },
            nic,
            await bindingOf(parts.fleet, server),
          );
        return { ...state, isRecorded: true };
      },
      async undo({ server }) {
        // An assignment that seemed to fail may have reached the host, whose machine now uses the ports.
        const current = await records.servers.get(server.projectId, server.id);
        if (!current?.host) await releasePorts(ports, server.id);
      },
    },
    {
      name: 'volumes',
      async act(state, signal) {
        const { server, volumes = [] } = state;
        // Not before: a client that knows of it may delete it, and `record` running twice would bring it back.
        parts.recorded(server.id, undefined);
        await parts.bootVolumes
          .complete(callerOf(state), server, volumes, signal)
          .catch(async (thrown: unknown) => {
            if (thrown instanceof ShoalError && !thrown.retryable && !signal.aborted)
              await markFailed(parts, server, `Cannot create the server's volumes: ${thrown.message}`);
            throw thrown;
          });
        return state;
      },
    },
  ];
};
