/** Health findings about one host, from the state that it reports. */
import type { HostState } from './host-state.ts';
import { plural } from './wording.ts';

export const hostFindings = (name: string, state: HostState, layoutNewest: number): string[] => {
  const { chunksDamaged, chunksQueued, rowsDamaged = 0, rowsToHeal, hostsToCompare, stampsRefused } = state;
  return [
    ...(state.findings ?? []).map((text) => `Host ${name}: ${text}`),
    ...state.directoriesRetired.map((text) => `A chunk directory of ${name} has failed: ${text}`),
    ...(state.disksFull ?? []).map((text) => `A disk of ${name} is full: ${text}`),
    chunksDamaged > 0 && `${plural(chunksDamaged, 'damaged chunk')} on ${name}`,
    chunksQueued > 0 && `${plural(chunksQueued, 'chunk')} to copy on ${name}`,
    rowsDamaged > 0 && `${plural(rowsDamaged, 'damaged row')} on ${name}`,
    rowsToHeal > 0 && `${plural(rowsToHeal, 'row')} to repair on ${name}`,
    hostsToCompare > 0 &&
      `${name} has not yet synchronized its metadata with ${plural(hostsToCompare, 'host')}`,
    !state.isWhole && `${name} lost its metadata and is copying it from the other hosts`,
    !state.isVoter && `${name} lost its layout votes and is recovering them from the other hosts`,
    stampsRefused > 0 &&
      `${name} refused ${plural(stampsRefused, 'write')} with a timestamp in the future. Check NTP on all hosts`,
    state.layoutNewest !== layoutNewest &&
      `${name} is at layout ${state.layoutNewest}, but the host that answers is at layout ${layoutNewest}`,
  ].filter((finding) => finding !== false);
};
