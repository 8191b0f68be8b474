/** `ServerRewinds` of the port. */

import { ShoalError } from '../../proto/error.ts';
import type { DeclaredTables } from '../table/port.ts';
import { walkRows } from '../table/rows/walk-rows.ts';
import { walkPageRows } from './limits.ts';
import type { ServerRewinds } from './port.ts';
import { projectServers } from './record/records.ts';
import { portNotes } from './rewind/copied-fields.ts';
import { type CopyParts, checkCopy, copyNotes, copyServer, launchWaiter } from './rewind/copy-server.ts';
import { newInstanceNotes } from './rewind/new-instance.ts';
import { remainingNics } from './rewind/remaining-nics.ts';
import { requestRewind } from './rewind/request-rewind.ts';
import type { PrepareRewind } from './rewind/rewind-job.ts';
import { newMacNotes, nicsForCopy, requireChoices } from './rewind/same-machine.ts';
import { coverServer, findLiveServer, saveServer } from './rewind/save-server.ts';
import { portsOf } from './server/server-ports.ts';
import { listAction, type SubmitParts } from './server/submit.ts';

export const openServerRewinds = (
  parts: CopyParts & SubmitParts & { readonly tables: Pick<DeclaredTables, 'partitionKeys'> },
): ServerRewinds & { readonly prepare: PrepareRewind } => {
  const { records, formats } = parts;
  let listener: PrepareRewind | undefined;
  return {
    find: (id, projectId) => findLiveServer(parts, id, projectId),
    list: async (projectId) =>
      (await projectServers(records, projectId)).filter(({ wanted }) => wanted !== 'deleted'),
    async *walk() {
      for (const projectId of (await parts.tables.partitionKeys(['server'])).get('server') ?? [])
        for await (const { row } of walkRows(records.servers, projectId, { limit: walkPageRows })) yield row;
    },
    cover: (server, options) => coverServer(parts, server, options),
    begin: (asker, server, rewind) => requestRewind(parts, asker, server, rewind),
    checkChoices: (choices) => requireChoices(formats, choices),
    checkCopy: (caller, saved) => checkCopy(parts, caller, saved),
    createCopy: (caller, copy, signal) => copyServer(parts, caller, copy, signal),
    awaitLaunch: launchWaiter(parts),
    macNotes: (choices, before, after) => newMacNotes(formats, choices, before, after),
    async duplicate(asker, caller, original, copy, signal) {
      // The networks and security groups of that time may be gone, or no longer wanted.
      const present = original && (await saveServer(parts, original));
      const { nics, lost } = present
        ? { nics: nicsForCopy(present.nics, copy.saved.nics), lost: [] }
        : await remainingNics(parts.ports, caller, copy.saved.nics);
      const portsBefore = original
        ? await portsOf(parts.ports, original)
        : nics.map(({ isClosed = false, securityGroupIds }) => ({
            portSecurity: isClosed || securityGroupIds.length > 0,
          }));
      const presentUserData = present?.boot.userData ?? null;
      await copyServer(parts, caller, { ...copy, nics, presentUserData }, signal);
      const notes = [
        ...lost,
        ...(await copyNotes(parts, copy.saved.record)),
        ...newInstanceNotes(copy, presentUserData),
      ];
      const created = await findLiveServer(parts, copy.id, caller.projectId);
      if (!created) return notes;
      await listAction(parts, asker, created, 'create', 0);
      const ports = await portsOf(parts.ports, created);
      return [...notes, ...newMacNotes(formats, copy, nics, ports), ...portNotes(portsBefore, ports)];
    },
    onRewind(prepare) {
      listener = prepare;
    },
    async prepare(server, job) {
      if (!listener) throw new ShoalError('BUSY', 'This host cannot read restore points yet');
      return listener(server, job);
    },
  };
};
