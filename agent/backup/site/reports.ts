/** Each host's part in a departure: it shuts its guests down, ends its other writers, and says how far it is. */
import type { HostId } from '../../../proto/ids.ts';
import type { PowerState } from '../../../proto/message/compute.ts';
import { secondMs } from '../../../proto/units.ts';
import type { HeldGuests } from '../../compute/port.ts';
import type { Members } from '../../membership/port.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import type { Site } from './open-site.ts';
import type { Departure } from './records.ts';
import { conductOf } from './state-table.ts';
import type { Writers } from './writers.ts';

const reportMethod = 'site.report';
const askTimeoutMs = 3 * secondMs;

interface Report {
  /** As this host has read it. */
  readonly seen: Pick<Departure, 'id' | 'phase'> | null;
  /** Empty once its guests are off. Null while it has not looked at them. */
  readonly running: PowerState['running'];
  /** One that it still has, although it takes no changes. Absent before format 11. */
  readonly writer?: string | undefined;
  /** It is past the wait after its start. */
  readonly isConfirmed: boolean;
}

export interface Reports {
  /** Undefined once every host obeys this phase and has no writer left. Gossip may be wrong, so a dead host counts too. */
  laggard(departure: Departure): Promise<string | undefined>;
  isAnyConfirmed(): Promise<boolean>;
  /** Resolves when this host's guests are off, if they have to be. */
  obey(signal: AbortSignal): Promise<void>;
}

interface ReportParts {
  readonly runtime: Runtime;
  readonly rpc: Pick<Rpc, 'request' | 'handle'>;
  readonly members: Members;
  readonly site: Site;
  readonly guests: HeldGuests;
  readonly writers: Writers;
  isConfirmed(): boolean;
}

const holdsGuests = (departure: Departure | undefined): boolean => conductOf(departure).guests !== 'run';

export const openReports = ({
  runtime,
  rpc,
  members,
  site,
  guests,
  writers,
  isConfirmed,
}: ReportParts): Reports => {
  let stopping: PowerState['running'] = null;
  let wasHeld = false;

  rpc.handle(reportMethod, async (_from, wanted): Promise<Report> => {
    if (wanted && wanted !== site.current()?.phase) await site.refresh();
    // Read first: guests that were off before the hold could have started since.
    const departure = site.current();
    const isOff = holdsGuests(departure) && (await guests.areOff());
    return {
      seen: departure ? { id: departure.id, phase: departure.phase } : null,
      running: isOff ? [] : stopping?.length ? stopping : null,
      writer: conductOf(departure).changes === 'none' ? writers.left() : undefined,
      isConfirmed: isConfirmed(),
    };
  });

  const ask = async (hostId: HostId, phase?: Departure['phase']): Promise<Report | undefined> =>
    members.isReachable(hostId)
      ? (
          rpc.request(hostId, reportMethod, phase ?? null, { timeoutMs: askTimeoutMs }) as Promise<Report>
        ).catch(reportUnexpected(runtime, 'ask a host about the hand-over', 'NOT_IMPLEMENTED'))
      : undefined;
  const askOthers = (phase?: Departure['phase']): Promise<(Report | undefined)[]> =>
    Promise.all(members.list().flatMap(({ hostId }) => (hostId === members.self ? [] : ask(hostId, phase))));

  return {
    isAnyConfirmed: async () => (await askOthers()).some((report) => report?.isConfirmed),
    async laggard({ id, phase }) {
      const lagOf = async ({
        hostId,
        name,
      }: {
        hostId: HostId;
        name: string;
      }): Promise<string | undefined> => {
        const report = await ask(hostId, phase);
        if (!report) return `host ${name} does not answer. Start it, or remove it if it is lost`;
        const isDone = report.seen?.id === id && report.seen.phase === phase && report.running?.length === 0;
        if (!isDone) return `the guests of host ${name} are shutting down`;
        return report.writer ? `host ${name} still takes writes at ${report.writer}` : undefined;
      };
      return (await Promise.all(members.list().map(lagOf))).find((text) => text !== undefined);
    },
    async obey(signal) {
      const departure = site.current();
      const { changes, text } = conductOf(departure);
      // One that is left shows in the report, and must not keep the guests on.
      if (changes === 'none')
        writers.end(`this site ${text}`).catch(reportUnexpected(runtime, 'end the writers of this site'));
      if (departure && holdsGuests(departure)) {
        wasHeld = true;
        if (await guests.areOff()) return;
        // Also through a cancellation: a guest that was asked to shut down would be recorded as stopped by its owner.
        using _hold = site.holdHere();
        await guests.shutDown(
          {
            graceMs: departure.graceMs,
            askOthers: async () =>
              (await askOthers(site.current()?.phase)).map((report) => (report?.seen ? report.running : [])),
            tell(running) {
              stopping = running;
            },
          },
          signal,
        );
        stopping = null;
      }
      if (!wasHeld || holdsGuests(site.current())) return;
      wasHeld = false;
      guests.wake();
    },
  };
};
