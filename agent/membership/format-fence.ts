/**
 * Keeps a host that cannot read the cluster's format away from its data: one restored from an old system image, for
 * example. Membership and the roster use the unfenced rpc, so the host is still listed and can be removed.
 */
import { ShoalError } from '../../proto/error.ts';
import { parseHostVersion } from '../../proto/format.ts';
import type { HostId } from '../../proto/ids.ts';
import type { Rpc } from '../peer/port.ts';
import type { Formats } from './formats.ts';
import type { Member, Members } from './port.ts';

/** An rpc that neither calls nor answers such hosts: both fail with UNREACHABLE. */
export const fenceOldHosts = (
  rpc: Rpc,
  members: Pick<Members, 'list' | 'get' | 'onChange'>,
  formats: Pick<Formats, 'level'>,
  alwaysAnswered: readonly string[] = [],
): Rpc => {
  const levelRead = new Map<HostId, number>();
  const note = ({ hostId, card }: Member): void => {
    if (card) levelRead.set(hostId, parseHostVersion(card.version).reads);
    else levelRead.delete(hostId);
  };
  members.list().forEach(note);
  members.onChange(note);

  const isOld = (host: HostId): boolean => (levelRead.get(host) ?? formats.level()) < formats.level();
  const refusal = (host: HostId): ShoalError =>
    new ShoalError(
      'UNREACHABLE',
      `Host ${members.get(host)?.name} cannot read format ${formats.level()}, which the cluster uses: upgrade it`,
    );

  return {
    self: rpc.self,
    request: (to, method, body, options) =>
      isOld(to) ? Promise.reject(refusal(to)) : rpc.request(to, method, body, options),
    notify(to, method, body) {
      if (!isOld(to)) rpc.notify(to, method, body);
    },
    handle: (method, handler) =>
      rpc.handle(method, (from, body, signal) => {
        if (isOld(from) && !alwaysAnswered.includes(method)) throw refusal(from);
        return handler(from, body, signal);
      }),
  };
};
