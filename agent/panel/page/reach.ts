/** Which host the page talks to: its own, or another while its own is down. Whoever shows it listens. */
const changed = 'shoal-reach';
/** A host that takes longer to answer a trivial request counts as down. */
const probeMs = 5_000;

export interface Endpoint {
  readonly name: string;
  readonly url: string;
}

let reached = true;
let others: readonly Endpoint[] = [];
let substitute: Endpoint | undefined;
let choosing: Promise<boolean> | undefined;

/** Does any host answer? */
export const isReached = (): boolean => reached;
export const otherHosts = (): readonly Endpoint[] => others;
/** The host in use, if it is not the page's own. */
export const substituteHost = (): Endpoint | undefined => substitute;

export const tellReach = (now: boolean): void => {
  if (now === reached) return;
  reached = now;
  dispatchEvent(new Event(changed));
};

const probe = async (host?: Endpoint): Promise<Endpoint | undefined> => {
  const signal = AbortSignal.timeout(probeMs);
  const response = await fetch(`${host?.url ?? ''}/cluster/v1/endpoints`, { signal });
  // The page's content policy allows only the hosts that its own host named.
  if (!host && response.ok) others = ((await response.json()) as { endpoints: Endpoint[] }).endpoints;
  return host;
};

const choose = async (): Promise<boolean> => {
  try {
    substitute = await probe()
      .catch(() => (substitute ? probe(substitute) : Promise.reject()))
      .catch(() => Promise.any(others.map(probe)));
    reached = true;
  } catch {
    substitute = undefined;
    reached = false;
  }
  choosing = undefined;
  dispatchEvent(new Event(changed));
  return reached;
};

/** Picks the page's own host if that answers, else another. Resolves with whether any does. */
export const chooseHost = (): Promise<boolean> => {
  choosing ??= choose();
  return choosing;
};

/** Returns how to stop listening. */
export const onReach = (listener: () => void): (() => void) => {
  addEventListener(changed, listener);
  return () => removeEventListener(changed, listener);
};
