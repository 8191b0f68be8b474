/**
 * Which logs to delete. A log is signed and replicated as a whole, so it is also deleted as a whole: each host starts
 * a new log every half retention period, and an old one goes when the log after it is a full period old.
 * An overflow log also goes when its host has begun `overflowLogsMax` newer ones.
 *
 * The rule reads only the signed names. Every host therefore comes to the same result by itself, and none fetches a
 * deleted log again from a host that still offers it.
 */
import type { LogName } from '../../proto/message/journal.ts';
import { overflowLogsMax } from './limits.ts';

/** A log's epoch is the time at which it began. */
type Name = Pick<LogName, 'host' | 'epoch' | 'isOverflow'>;

export interface Retention {
  readonly nowMs: number;
  /** Infinity keeps everything. */
  readonly keepMs: number;
}

/** Also true for a log that began in the future, under a wrong clock. */
export const isDueForRotation = ({ epoch }: Name, { nowMs, keepMs }: Retention): boolean =>
  Math.abs(nowMs - epoch) > keepMs / 2;

const laterThan = (name: Name, all: readonly Name[]): Name[] =>
  all.filter(({ host, epoch }) => host === name.host && epoch > name.epoch);

export const isPushedOut = (name: Name, all: readonly Name[]): boolean =>
  name.isOverflow === true &&
  laterThan(name, all).filter(({ isOverflow }) => isOverflow).length >= overflowLogsMax;

/** Only a new main log ends all earlier logs of its host. */
export const isExpired = (name: Name, all: readonly Name[], { nowMs, keepMs }: Retention): boolean =>
  isPushedOut(name, all) ||
  laterThan(name, all).some(({ epoch, isOverflow }) => !isOverflow && nowMs - epoch > keepMs);
