/**
 * What a client may believe about a server, from the answers and instance actions that it has seen. It knows nothing of
 * the server's record. Each request has `sentAt` and `answeredAt`, and an `outcome`: done, failed, refused or unknown.
 */

/** These can fail halfway, and then leave the old value or the new. */
const partial = new Set(['status', 'image']);
const coldMoves = new Set(['resize', 'migrate']);

/** A revert that worked takes back the flavor of its resize, and nothing else. */
const outcomeFor = (fact, request, all) => {
  if (fact !== 'flavor' || request.name !== 'resize' || request.outcome === 'refused') return request.outcome;
  const isBetween = (move, revert) =>
    coldMoves.has(move.name) &&
    move.outcome === 'done' &&
    move.sentAt > request.sentAt &&
    move.answeredAt < revert.sentAt;
  const reverts = all.filter(
    (revert) =>
      revert.name === 'revertResize' &&
      revert.outcome !== 'refused' &&
      revert.answeredAt > request.sentAt &&
      !all.some((move) => isBetween(move, revert)),
  );
  if (reverts.length === 0) return request.outcome;
  const isUnclear = (revert) =>
    all.some(
      (move) =>
        move !== request &&
        coldMoves.has(move.name) &&
        move.outcome !== 'refused' &&
        move.answeredAt > request.sentAt &&
        move.sentAt < revert.answeredAt,
    );
  return reverts.some((revert) => revert.outcome === 'done' && !isUnclear(revert)) ? 'failed' : 'unknown';
};

/** The values that the fact may have: those of the requests that no later one has certainly overwritten. */
export const possibleValues = (fact, initial, requests) => {
  const writes = requests.flatMap((request) => {
    const values = request.sets?.[fact] ?? request.maySet?.[fact];
    const outcome = values && outcomeFor(fact, request, requests);
    if (!outcome || outcome === 'refused' || (outcome === 'failed' && !partial.has(fact))) return [];
    return { ...request, values, isCertain: outcome === 'done' && request.sets?.[fact] !== undefined };
  });
  return [{ values: [initial], answeredAt: -1 }, ...writes]
    .filter(({ answeredAt }) => !writes.some(({ isCertain, sentAt }) => isCertain && sentAt > answeredAt))
    .flatMap(({ values }) => values);
};
