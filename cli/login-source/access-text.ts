/** The lines that say who gains or loses access. */

/** A screen's worth. */
const namesShownMax = 200;

export const listed = (names: readonly string[]): string =>
  `${names.slice(0, namesShownMax).join(', ')}${names.length > namesShownMax ? `, and ${names.length - namesShownMax} more` : ''}`;

/** No line for nobody. */
export const usersWho = (verb: 'gain' | 'lose', what: string, names: readonly string[]): string[] =>
  names.length === 0
    ? []
    : [
        `${names.length === 1 ? `1 user ${verb}s` : `${names.length} users ${verb}`} ${what}: ${listed(names)}`,
      ];
