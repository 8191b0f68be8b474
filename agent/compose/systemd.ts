/** Readiness notification for a systemd service of `Type=notify`. */
import { execFile } from 'node:child_process';
import type { Log } from '../runtime/ports.ts';

/** Call this before starting any child process, so that none inherits the socket. Outside systemd the result does nothing. */
export const readinessNotifier = (log: Log): (() => void) => {
  const env = { ...process.env };
  delete process.env.NOTIFY_SOCKET;
  return () => {
    if (!env.NOTIFY_SOCKET) return;
    // Node has no Unix datagram sockets.
    execFile('systemd-notify', ['--ready'], { env }, (error) => {
      if (error) log.error('cannot report readiness to systemd', { error });
    });
  };
};
