/**
 * A program for a box. It serves TCP and UDP on the addresses in its arguments, and takes one line of JSON at a time:
 * calls, which it makes together and answers with a line of `Results`.
 */
import { execFile } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { EventEmitter, once } from 'node:events';
import { connect, createServer, isIPv6 } from 'node:net';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';

export interface Call {
  readonly name: string;
  readonly protocol: 'tcp' | 'udp' | 'fragments' | 'icmp';
  readonly from: string;
  readonly to: string;
  readonly port: number;
  readonly seconds: number;
}

export interface Results {
  /** For each call: the caller's address as the server saw it, for a ping the address that answered, or ''. */
  readonly answers: readonly string[];
  /** The names of the calls whose datagrams have arrived here since the last line without calls. */
  readonly heard: readonly string[];
}

const servedPort = 7;
const heard = new Set<string>();
const flows = new Map<string, EventEmitter>();
const udpSocket = (address: string) => createSocket(isIPv6(address) ? 'udp6' : 'udp4');

const serve = async (address: string): Promise<void> => {
  const tcp = createServer((socket) => {
    socket.on('data', () => socket.write(socket.remoteAddress ?? '')).on('error', () => socket.destroy());
  });
  const udp = udpSocket(address).on('message', (message, from) => {
    heard.add(String(message).trim());
    udp.send(from.address.padEnd(message.length), from.port, from.address);
  });
  await Promise.all(
    [tcp.listen(servedPort, address), udp.bind(servedPort, address)].map((each) => once(each, 'listening')),
  );
};

/** A handshake alone proves little, so it asks twice. */
const callTcp = async ({ from, to, port }: Call, signal: AbortSignal): Promise<string> => {
  const socket = connect({ host: to, port, localAddress: from });
  const ask = async (): Promise<string> => {
    socket.write('?');
    return String(await once(socket, 'data', { signal }));
  };
  return ask()
    .then(ask)
    .finally(() => socket.destroy());
};

/** It is connected, so it takes an answer only from the address and port that it sent to. */
const openFlow = async ({ from, to, port }: Call): Promise<EventEmitter> => {
  const flow = new EventEmitter();
  // An error, such as one about the MTU, does not end a flow.
  const socket = udpSocket(to).on('error', () => {});
  socket.bind(0, from).connect(port, to);
  await once(socket, 'connect');
  socket.on('message', (message) => flow.emit('answer', String(message).trim()));
  return flow.on('send', (text) => socket.send(text));
};

/** A later call to the same address continues the flow, so it meets what connection tracking has kept of it. */
const callUdp = async (call: Call, signal: AbortSignal): Promise<string> => {
  const key = `${call.protocol} ${call.to}`;
  const flow = flows.get(key) ?? (await openFlow(call));
  flows.set(key, flow);
  const send = () => flow.emit('send', call.name.padEnd(call.protocol === 'fragments' ? 4_000 : 0));
  const repeat = setInterval(send, 1_000);
  send();
  return (await once(flow, 'answer', { signal }).finally(() => clearInterval(repeat)))[0];
};

const ping = async ({ from, to, seconds }: Call): Promise<string> => {
  const { stdout } = await promisify(execFile)('ping', ['-n', '-c1', `-w${seconds}`, '-I', from, to]);
  return /bytes from (\S+): /.exec(stdout)?.[1] ?? '';
};

const callers = { tcp: callTcp, udp: callUdp, fragments: callUdp, icmp: ping };

await Promise.all(process.argv.slice(2).map(serve));
for await (const line of createInterface(process.stdin)) {
  const answers = await Promise.all(
    JSON.parse(line).map((call: Call) =>
      callers[call.protocol](call, AbortSignal.timeout(call.seconds * 1_000)).catch(() => ''),
    ),
  );
  console.log(JSON.stringify({ answers, heard: [...heard] } satisfies Results));
  if (answers.length === 0) heard.clear();
}
