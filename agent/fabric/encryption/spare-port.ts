/** WireGuard's UDP port, which the agent may borrow while WireGuard does not run. */
import type { Datagrams, openDatagrams } from '../system/datagrams.ts';

type Receiver = (bytes: Buffer) => void;

export interface SparePort {
  /** Undefined while the port is WireGuard's. Throws the system's own error if it cannot be bound. */
  borrow(receive?: Receiver): Promise<Datagrams | undefined>;
  /** Taking it ends all loans. */
  setTaken(isTaken: boolean): Promise<void>;
}

/** It counts as taken at first, because WireGuard outlives the agent. */
export const openSparePort = (open: typeof openDatagrams, own: Parameters<typeof open>[0]): SparePort => {
  let isTaken = true;
  let bound: { readonly socket: Promise<Datagrams>; readonly loans: Set<{ receive: Receiver }> } | undefined;

  const bind = (): NonNullable<typeof bound> => {
    const loans = new Set<{ receive: Receiver }>();
    const socket = open(own, (bytes) => {
      for (const { receive } of loans) receive(bytes);
    });
    return { socket, loans };
  };

  return {
    async borrow(receive = () => {}) {
      if (isTaken) return undefined;
      bound ??= bind();
      const [held, loan] = [bound, { receive }];
      held.loans.add(loan);
      const socket = await held.socket.catch((error: unknown) => {
        if (bound === held) bound = undefined;
        throw error;
      });
      if (bound !== held) return undefined;
      return {
        send(to, bytes) {
          if (bound === held) socket.send(to, bytes);
        },
        close() {
          held.loans.delete(loan);
          if (bound !== held || held.loans.size > 0) return;
          bound = undefined;
          socket.close();
        },
      };
    },
    async setTaken(wantsTaken) {
      isTaken = wantsTaken;
      if (!isTaken || !bound) return;
      const { socket } = bound;
      bound = undefined;
      // The borrower gets the error of a failed bind.
      const [result] = await Promise.allSettled([socket]);
      if (result.status === 'fulfilled') result.value.close();
    },
  };
};
