/**
 * Hyper-V offers a COM port only as a named pipe, for one reader at a time, and keeps no log. So each running machine
 * has an SSH session that relays its pipe. What arrives goes to the machine's log here, and to an open console.
 */
import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Duplex, type Writable } from 'node:stream';
import { readConsoleLog, trimLogs } from '../console-log.ts';
import { consoleBytesMax } from '../limits.ts';
import { machineFiles } from '../machine-folder.ts';
import type { Identity } from '../remote/remote-host.ts';
import { commandOf } from './powershell.ts';
import type { Ssh } from './ssh.ts';

export interface SerialPorts {
  /** Starts the relay unless there is one. Resolves when it waits for the pipe, or has failed. */
  follow(machine: Identity): Promise<void>;
  /** Ends the previous console. */
  open(machine: Identity): Duplex;
  readLog(machine: Identity, bytesMax: number): Promise<Uint8Array>;
  stop(id: string): Promise<void>;
  close(): Promise<void>;
}

interface Relay {
  readonly input: Writable;
  readonly stopper: AbortController;
  readonly ready: PromiseWithResolvers<void>;
  ended?: Promise<void>;
  console?: Duplex;
}

const readyByte = 1;

const pump = async (relay: Relay, output: AsyncIterable<Buffer>, folder: string): Promise<void> => {
  let isReady = false;
  for await (const piece of output) {
    const bytes = isReady ? piece : piece.subarray(piece.indexOf(readyByte) + 1);
    isReady ||= piece.includes(readyByte);
    if (!isReady) continue;
    relay.ready.resolve();
    if (bytes.length === 0) continue;
    // A console that nobody reads must not hold up the log.
    if ((relay.console?.readableLength ?? 0) > consoleBytesMax) relay.console?.destroy();
    relay.console?.push(bytes);
    await appendFile(join(folder, machineFiles.console), bytes, { mode: 0o600 })
      .then(() => trimLogs(folder))
      .catch(() => undefined);
  }
};

export const openSerialPorts = (ssh: Ssh, directory: string): SerialPorts => {
  const command = commandOf('serial');
  const relays = new Map<string, Relay>();
  const closer = new AbortController();

  const relayOf = ({ id, name }: Identity): Relay => {
    const known = relays.get(id);
    if (known) return known;
    const stopper = new AbortController();
    const { stdin, stdout, stderr } = ssh.spawn(command, AbortSignal.any([stopper.signal, closer.signal]));
    stderr.resume();
    stdin.write(`${name}\n`);
    const relay: Relay = { input: stdin, stopper, ready: Promise.withResolvers() };
    relay.ended = pump(relay, stdout, join(directory, id))
      .catch(() => undefined)
      .finally(() => {
        relays.delete(id);
        stopper.abort();
        relay.ready.resolve();
        relay.console?.push(null);
      });
    relays.set(id, relay);
    return relay;
  };

  return {
    follow: (machine) => relayOf(machine).ready.promise,
    open(machine) {
      const relay = relayOf(machine);
      relay.console?.push(null);
      relay.console = new Duplex({
        allowHalfOpen: false,
        read() {},
        write: (bytes, _encoding, done) => void relay.input.write(bytes, () => done()),
      });
      return relay.console;
    },
    readLog: ({ id }, bytesMax) => readConsoleLog(join(directory, id), bytesMax),
    async stop(id) {
      const relay = relays.get(id);
      relay?.stopper.abort();
      await relay?.ended;
    },
    async close() {
      closer.abort();
      await Promise.all([...relays.values()].map(({ ended }) => ended));
    },
  };
};
