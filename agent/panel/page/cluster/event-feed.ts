/** The newest events, kept current by a long poll, and older ones on request. */

import { useEffect, useState } from 'preact/hooks';
import type { Options } from '../../../../proto/client/port.ts';
import type { Event } from '../../../../proto/rest/cluster/event.ts';
import { cluster } from '../api.ts';
import type { Live } from '../ui/live.ts';

const eventsPerRequest = 500;
/** Beyond this, the oldest events leave the page. */
const eventsKeptMax = 10_000;
const waitSeconds = 20;
/** Between two polls, so that a busy cluster's events arrive in batches. */
const pauseMs = 1_000;

export interface EventFeed extends Live<readonly Event[]> {
  /** Undefined if there is nothing older. */
  readonly loadOlder: (() => Promise<void>) | undefined;
}

/** `except` lists the kinds of event to leave out, with commas. The events come newest first. */
export const useEventFeed = (except: string): EventFeed => {
  const [feed, setFeed] = useState<Live<readonly Event[]> & { readonly previous?: string | undefined }>({});
  const fetchPage = (query: Options<'cluster', 'GET /events'>['query'], signal?: AbortSignal) =>
    cluster.call('GET /events', {
      query: { limit: eventsPerRequest, except: except || undefined, ...query },
      signal,
    });

  useEffect(() => {
    const stop = new AbortController();
    const follow = async (): Promise<void> => {
      for (
        let after: string | undefined;
        !stop.signal.aborted;
        await new Promise((resolve) => setTimeout(resolve, pauseMs))
      ) {
        try {
          const { events, next, previous } = await fetchPage({ after, waitSeconds }, stop.signal);
          const newest = events.toReversed();
          if (after === undefined) setFeed({ value: newest, previous });
          else
            setFeed((old) => ({
              previous: old.previous,
              value: [...newest, ...(old.value ?? [])].slice(0, eventsKeptMax),
            }));
          after = next;
        } catch (error) {
          if (!stop.signal.aborted) setFeed((old) => ({ ...old, error: error as Error }));
        }
      }
    };
    void follow();
    return () => stop.abort();
  }, [except]);

  const loadOlder = async (): Promise<void> => {
    const { events, previous } = await fetchPage({ before: feed.previous });
    setFeed((old) =>
      old.previous === feed.previous
        ? { previous, value: [...(old.value ?? []), ...events.toReversed()] }
        : old,
    );
  };
  const hasRoom = (feed.value?.length ?? 0) < eventsKeptMax;
  return { ...feed, loadOlder: feed.previous !== undefined && hasRoom ? loadOlder : undefined };
};
