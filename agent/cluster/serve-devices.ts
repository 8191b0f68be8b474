/** Any host's PCI and USB devices in the operator API. The host that is asked passes the request on. */
import { Type } from 'typebox';
import { parseMessage } from '../../proto/message/chunk.ts';
import { HostDevices, hostDeviceRoutes as routes } from '../../proto/rest/cluster/host-device.ts';
import type { Compute } from '../compute/port.ts';
import type { Api } from '../http/frame.ts';
import type { Formats } from '../membership/formats.ts';
import { type AskParts, askHost } from './ask-host.ts';
import { findHost } from './find-host.ts';

const Withdrawal = Type.Object({ address: Type.String() });
const Offer = Type.Object({ address: Type.String(), name: Type.String() });

export const serveDevices = (
  parts: AskParts & { readonly http: Api; readonly formats: Pick<Formats, 'require'> },
  own: Compute['devices'],
): void => {
  const { rpc, http, members, formats } = parts;

  rpc.handle('cluster.device.list', async () => ({ devices: await own.list() }));
  http.serve(routes.listHostDevices, async ({ params }) => {
    const answer = await askHost(
      parts,
      findHost(members, params.host),
      'list the devices',
      'cluster.device.list',
      null,
    );
    return { body: parseMessage('devices', HostDevices, answer) };
  });

  rpc.handle('cluster.device.offer', async (_from, body) => {
    const { address, name } = parseMessage('an offer', Offer, body);
    return { devices: await own.offer(address, name) };
  });
  http.serve(routes.offerHostDevice, async ({ params: { host, address = '' }, body: { name }, record }) => {
    formats.require('passthrough', 'offer a device');
    const member = findHost(members, host);
    const answer = await askHost(parts, member, 'offer a device', 'cluster.device.offer', { address, name });
    record('host.device.offer', member.hostId, { name: member.name, address, as: name });
    return { body: parseMessage('devices', HostDevices, answer) };
  });

  rpc.handle('cluster.device.withdraw', async (_from, body) => {
    await own.withdraw(parseMessage('a withdrawal', Withdrawal, body).address);
    return null;
  });
  http.serve(routes.withdrawHostDevice, async ({ params: { host, address = '' }, record }) => {
    const member = findHost(members, host);
    await askHost(parts, member, 'withdraw a device', 'cluster.device.withdraw', { address });
    record('host.device.withdraw', member.hostId, { name: member.name, address });
    return {};
  });
};
