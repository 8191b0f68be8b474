/**
 * One host's part in a trial of WireGuard's ports (`port-trial.ts`). A knock is a datagram to that port, outside WireGuard, so it
 * passes the same firewalls and shows one direction by itself. The agent takes it on the borrowed port, or from the tunnel's filter.
 */
import { type Static, Type } from 'typebox';
import { ShoalError } from '../../../proto/error.ts';
import { secondMs } from '../../../proto/units.ts';
import { checker } from '../../peer/check.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { knockHeader } from '../plan/encryption.ts';
import type { Tunnel } from '../plan/host-view.ts';
import { anyAddressLike } from '../spec/addresses.ts';
import { tunnelOverhead, wireguardPayloadOf } from '../spec/mtu.ts';
import type { Datagrams, openDatagrams } from '../system/datagrams.ts';
import type { SparePort } from './spare-port.ts';

export const knockMethods = { listen: 'wireguard.listen', send: 'wireguard.send', heard: 'wireguard.heard' };

/**
 * The first two come from a new port, so a firewall cannot take them for replies. The last comes from WireGuard's own, as its
 * packets do.
 */
export const knockKinds = { small: 1, full: 2, fromOwnPort: 4 };

export const roundBytes = 8;
/** The header and the round are followed by the sender's number and the kind. */
const numberAt = knockHeader.length / 2 + roundBytes;
const smallBytes = numberAt + 3;
const ownNumber = 0xffff;

/** Between two targets, so that a receiver's buffer is not hit by all hosts at once. 200 hosts take a second. */
export const knockPaceMs = 5;
/** For packets that the answer has overtaken. */
export const arrivalMs = 200;
/** For a round whose leader has died. */
const roundMsMax = 90 * secondMs;
const roundsMax = 1024;

const Round = Type.String({ pattern: `^[\\da-f]{${2 * roundBytes}}$` });
export const Endpoint = Type.Object({
  address: Type.String({ pattern: '^[\\da-fA-F.:]{2,45}$' }),
  port: Type.Integer({ minimum: 1, maximum: 65_535 }),
});
export type Endpoint = Static<typeof Endpoint>;
const Sending = Type.Object({
  round: Round,
  number: Type.Integer({ minimum: 0, maximum: ownNumber - 1 }),
  targets: Type.Array(Endpoint, { maxItems: ownNumber }),
});
const checkRound = checker('round of knocks', Round);
const checkSending = checker('request for knocks', Sending);

export interface OwnWireguard {
  readonly tunnel: Tunnel;
  readonly port: number;
  /** Undefined on a host with user-mode networking, which sends no VXLAN. */
  readonly spare: Pick<SparePort, 'borrow'> | undefined;
  /** Whether knocks reach the agent while WireGuard runs. */
  readonly isRedirected: boolean;
  /** The setting `network.mtu`. */
  mtu(): number;
}

export interface Knocks {
  /** For what the tunnel's filter redirects. False if it is no knock. */
  receive(bytes: Buffer): boolean;
  stop(): void;
}

export const fullBytesOf = ({ mtu, tunnel }: OwnWireguard): number =>
  wireguardPayloadOf(mtu() - tunnelOverhead(tunnel.address));

export const portInUse = (port: number, { message }: Error): string =>
  `it cannot use port ${port}/udp (${message})`;

const knockOf = (round: string, number: number, kind: number, bytes = smallBytes): Buffer => {
  const knock = Buffer.concat([Buffer.from(`${knockHeader}${round}`, 'hex')], bytes);
  knock.writeUInt16BE(number, numberAt);
  knock.writeUInt8(kind, numberAt + 2);
  return knock;
};

export const serveKnocks = (
  { runtime, rpc }: { readonly runtime: Runtime; readonly rpc: Rpc },
  open: typeof openDatagrams,
  own: OwnWireguard,
): Knocks => {
  const { tunnel, port, spare } = own;
  const rounds = new Map<string, { readonly kinds: Map<number, number>; end(): void }>();
  // WireGuard binds no address, so the route chooses its source. A firewall may treat that one differently.
  const openSender = (): Promise<Datagrams> =>
    open({ address: anyAddressLike(tunnel.address), port: 0 }, () => {});

  const receive = (bytes: Buffer): boolean => {
    const head = bytes.toString('hex', 0, numberAt);
    if (bytes.length < smallBytes || !head.startsWith(knockHeader)) return false;
    const kinds = rounds.get(head.slice(knockHeader.length))?.kinds;
    const number = bytes.readUInt16BE(numberAt);
    kinds?.set(number, (kinds.get(number) ?? 0) | bytes.readUInt8(numberAt + 2));
    return true;
  };

  // Null from a host that takes no part.
  rpc.handle(knockMethods.listen, async (_from, body) => {
    const round = checkRound(body);
    if (!spare) return null;
    if (rounds.size >= roundsMax)
      throw new ShoalError('BUSY', 'Cannot listen for knocks: too many hosts ask');
    const loan = await spare.borrow(receive).catch((error: Error) => error);
    if (loan instanceof Error) return portInUse(port, loan);
    if (!loan && !own.isRedirected) return null;
    rounds.get(round)?.end();
    const end = (): void => {
      rounds.delete(round);
      cancel();
      loan?.close();
    };
    const cancel = runtime.timers.after(roundMsMax, end);
    rounds.set(round, { kinds: new Map(loan ? [[ownNumber, knockKinds.small]] : []), end });
    if (!loan) {
      // Either shows that the filter is loaded, whichever port a firewall closes.
      const socket = await openSender();
      for (const to of [tunnel, { ...tunnel, port }])
        socket.send(to, knockOf(round, ownNumber, knockKinds.small));
      runtime.timers.after(arrivalMs, socket.close);
    }
    return { address: tunnel.address, port };
  });

  // Resolves with the kinds that it has sent.
  rpc.handle(knockMethods.send, async (_from, body, signal) => {
    const { round, number, targets } = checkSending(body);
    if (!spare) return 0;
    const socket = await openSender();
    // A port that is in use is reported by `listen`.
    const [borrowed] = await Promise.allSettled([spare.borrow()]);
    const loan = borrowed.status === 'fulfilled' ? borrowed.value : undefined;
    try {
      for (const to of targets) {
        socket.send(to, knockOf(round, number, knockKinds.small));
        socket.send(to, knockOf(round, number, knockKinds.full, fullBytesOf(own)));
        loan?.send(to, knockOf(round, number, knockKinds.fromOwnPort));
        await runtime.timers.sleep(knockPaceMs, signal);
      }
      await runtime.timers.sleep(arrivalMs, signal);
    } finally {
      socket.close();
      loan?.close();
    }
    return knockKinds.small | knockKinds.full | (loan ? knockKinds.fromOwnPort : 0);
  });

  // Ends the round. Null if it cannot tell: it has restarted, or its rules were flushed.
  rpc.handle(knockMethods.heard, async (_from, body) => {
    const round = rounds.get(checkRound(body));
    round?.end();
    return round?.kinds.has(ownNumber) ? [...round.kinds] : null;
  });

  return {
    receive,
    stop() {
      for (const { end } of rounds.values()) end();
    },
  };
};
