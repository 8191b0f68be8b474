/** Compute's handlers and views are written for the newest microversion. `downgrade` converts them for older ones. */
import type { Microversions } from '../../http/microversion.ts';

export const microversions: Microversions = {
  service: 'compute',
  major: 2,
  oldest: 1,
  newest: 93,
  legacyHeader: 'X-OpenStack-Nova-API-Version',
  notServed: (version) => `This call does not exist in API version 2.${version}`,
};

export type View = Record<string, unknown>;

/** What one microversion changed in a view. `Source` is what the view was made from. */
export interface Change<Source = void> {
  readonly since: number;
  readonly added?: readonly string[];
  /** The fields that this version removed or changed, as they were before. */
  before?(source: Source): View;
}

/** Undoes the changes that came after `version`, newest first. `changes` lists the oldest first. */
export const downgrade = <Shown extends View, Source>(
  newestView: Shown,
  source: Source,
  changes: readonly Change<Source>[],
  version: number,
): Shown => {
  const view: View = { ...newestView };
  for (const { since, added = [], before } of changes.toReversed()) {
    if (since <= version) break;
    // JSON leaves out what is undefined.
    for (const field of added) view[field] = undefined;
    Object.assign(view, before?.(source));
  }
  return view as Shown;
};
