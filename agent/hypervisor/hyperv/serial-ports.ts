/**
 * Hyper-V offers a COM port only as a named pipe, for one reader at a time, and keeps no log. So each running machine
 * has an SSH session that relays its pipe. What arrives goes to the machine's log here, and to an open console.
 */
import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { KiB } from '../../../proto/units.ts';
import type { Timers } from '../../runtime/ports.ts';
import { readConsoleLog, trimLogs } from '../console-log.ts';
import { consoleBytesMax } from '../limits.ts';
import { machineFiles } from '../machine-folder.ts';
import type { Identity } from '../remote/remote-host.ts';
import type { PipeSession, PowerShell } from './powershell.ts';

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
  readonly session: PipeSession;
  readonly stopper: AbortController;
  readonly ready: PromiseWithResolvers<void>;
  ended?: Promise<void>;
  console?: Duplex;
}

const readyByte = 1;
/** PowerShell takes all input into its memory at once. This is 100 KiB a second, nine times a serial port's speed. */
const [pieceBytes, piecePeriodMs] = [KiB, 10];

const sendPaced = async (timers: Timers, { session, stopper }: Relay, bytes: Buffer): Promise<void> => {
  for (let at = 0; at < bytes.length && !stopper.signal.aborted; at += pieceBytes) {
    await session.send(bytes.subarray(at, at + pieceBytes));
    await timers.sleep(piecePeriodMs);
  }
};

const pump = async (relay: Relay, folder: string): Promise<void> => {
  let isReady = false;
  for await (const piece of relay.session.output) {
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

export const openSerialPorts = (timers: Timers, shell: PowerShell, directory: string): SerialPorts => {
  const relays = new Map<string, Relay>();
  const closer = new AbortController();

  const relayOf = ({ id, name }: Identity): Relay => {
    const known = relays.get(id);
    if (known) return known;
    const stopper = new AbortController();
    const session = shell.relay(name, AbortSignal.any([stopper.signal, closer.signal]));
    const relay: Relay = { session, stopper, ready: Promise.withResolvers() };
    relay.ended = pump(relay, join(directory, id))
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
        write: (bytes, _encoding, done) => void sendPaced(timers, relay, bytes).then(() => done(), done),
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
