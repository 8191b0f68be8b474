import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { skipIf } from '../skip.ts';

/** Does a datagram to the mDNS group come back on this machine? */
const hasMulticast = async (): Promise<boolean> => {
  const socket = createSocket({ type: 'udp4', reuseAddr: true });
  try {
    await once(socket.bind(0, '0.0.0.0'), 'listening');
    socket.addMembership('224.0.0.251');
    const heard = once(socket, 'message', { signal: AbortSignal.timeout(1_000) });
    socket.send('here', socket.address().port, '224.0.0.251');
    await heard;
    return true;
  } catch {
    return false;
  } finally {
    socket.close();
  }
};

const works = await hasMulticast();

export const withMulticast = (test) => skipIf(test, !works && 'multicast does not work here');
