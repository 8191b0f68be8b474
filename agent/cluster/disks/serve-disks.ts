/** Adding and draining any host's disks in the operator API. The host that is asked passes the request on. */
import { parseMessage } from '../../../proto/message/chunk.ts';
import { DiskPath, hostDetailRoutes as routes } from '../../../proto/rest/cluster/host-details.ts';
import type { Api } from '../../http/frame.ts';
import type { Members } from '../../membership/port.ts';
import type { Rpc } from '../../peer/port.ts';
import { askHost } from '../ask-host.ts';
import { findHost } from '../find-host.ts';
import type { HostDisks } from './host-disks.ts';

export const serveDisks = (
  { rpc, http, members }: { readonly rpc: Rpc; readonly http: Api; readonly members: Members },
  disks: Pick<HostDisks, 'add' | 'drain'>,
): void => {
  for (const [verb, route] of [
    ['add', routes.addHostDisk],
    ['drain', routes.drainHostDisk],
  ] as const) {
    const method = `cluster.disk.${verb}`;
    rpc.handle(method, async (_from, body) => {
      await disks[verb](parseMessage('a disk', DiskPath, body).path);
      return null;
    });
    http.serve(route, async ({ params, body, record }) => {
      const { hostId, name } = findHost(members, params.host);
      await askHost({ rpc, members }, { hostId, name }, `${verb} a disk`, method, body);
      record(`host.disk.${verb}`, hostId, { name, path: body.path }, verb === 'add' ? 'done' : 'accepted');
      return {};
    });
  }
};
