/** Kills a disk process that hangs, and spares one that only waits for a processor or a disk. */
import { secondMs } from '../../../proto/units.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Channel } from './channel.ts';
import type { ProcessMethods } from './protocol.ts';

/** Of a process's main thread. */
export interface Activity {
  /** `busy`: running, or waiting for a processor or a disk. */
  readonly state: 'busy' | 'asleep' | 'stopped';
  readonly cpuMs: number;
}

const tickMs = 500;
/** How long a process may leave a ping unanswered. Ticks are counted, so a stall of the agent itself does not count. */
const silenceMsMax = { stopped: 1.5 * secondMs, asleep: 10 * secondMs, computing: 10 * secondMs };

/** Returns whether the process has been silent for long. Each tick also pushes the view, and fetches a report. */
export const watchProcess = ({
  runtime: { timers, log },
  channel,
  running,
  pushView,
}: {
  readonly runtime: Runtime;
  readonly channel: Channel<ProcessMethods>;
  readonly running: { activity(): Activity | undefined; kill(): void };
  pushView(): void;
}): (() => boolean) => {
  let silence: (Record<Activity['state'], number> & { firstCpuMs?: number }) | undefined;
  const ping = (): void => {
    pushView();
    silence = { busy: 0, asleep: 0, stopped: 0 };
    channel.call('ping', null).then(
      () => {
        silence = undefined;
      },
      () => {},
    );
  };
  const look = (): void => {
    if (!silence) return void ping();
    const { state, cpuMs } = running.activity() ?? { state: 'asleep', cpuMs: 0 };
    silence[state] += tickMs;
    silence.firstCpuMs ??= cpuMs;
    if (
      silence.stopped < silenceMsMax.stopped &&
      silence.asleep < silenceMsMax.asleep &&
      cpuMs - silence.firstCpuMs < silenceMsMax.computing
    )
      return;
    log.error('a disk process hangs, and is killed', { state });
    running.kill();
    cancel();
  };
  const tick = (): void => {
    cancel = timers.after(tickMs, tick);
    try {
      look();
    } catch (error) {
      log.warn('cannot tell whether a disk process hangs', { error });
    }
  };
  let cancel = timers.after(tickMs, tick);
  if (channel.closed.aborted) cancel();
  channel.closed.addEventListener('abort', () => cancel());
  return () => silence !== undefined && silence.busy + silence.asleep >= silenceMsMax.asleep;
};
