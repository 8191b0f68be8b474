import { turn } from '../../base/turn.ts';
import { turnEnd } from '../../base/turn-end.ts';

/**
 * What leaves at the end of a turn, all of it in one go: first the frames of each stream are put together, last the packets of each
 * connection that these and others make. Were each to wait for a turn of its own, every message would take a turn longer on each side,
 * and an idle host would wake more often. One for the process, for it has one event loop.
 */
export const departure = turnEnd(turn.frames);
