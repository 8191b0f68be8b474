/** Shows who loses or gains access when a directory's options are saved, and asks. */
import { ShoalError } from '../../proto/error.ts';
import type { LdapTest } from '../../proto/rest/identity/ldap-test.ts';
import { confirm, mustAsk } from '../confirm.ts';
import { say } from '../output.ts';
import { listed, usersWho } from './access-text.ts';

export type Loss = NonNullable<LdapTest['changes']>['losing'][number];

const describe = (verb: 'gain' | 'lose', users: readonly Omit<Loss, 'id'>[] = []): string[] => {
  const pairs = users.flatMap(({ name, groups }) =>
    (groups?.map((group) => `the roles of group ${group}`) ?? ['all access']).map((what) => ({ what, name })),
  );
  return [...Map.groupBy(pairs, ({ what }) => what)].flatMap(([what, alike]) =>
    usersWho(
      verb,
      what,
      alike.map(({ name }) => name),
    ),
  );
};

/** `found` has each server's answer by its URL. Throws ABORTED, and CONFLICT if a question is needed and cannot be asked. */
export const agreeToChanges = async (
  found: ReadonlyMap<string, LdapTest>,
  options: { readonly yes?: true },
): Promise<void> => {
  const texts = [...found].map(([url, { changes }]) => {
    const lines = [...describe('lose', changes?.losing), ...describe('gain', changes?.gaining)];
    if (changes?.returning.length)
      lines.push(`These were locked or deleted, and get their access back: ${listed(changes.returning)}`);
    return { url, text: lines.join('\n') };
  });
  const differ = texts.some(({ text }) => text !== texts[0]?.text);
  const shown = (differ ? texts : texts.slice(0, 1)).filter(({ text }) => text !== '');
  for (const { url, text } of shown) say(differ ? `When ${url} is read:\n${text}` : text);
  if (shown.length === 0 || options.yes) return;
  if (mustAsk(options)) return confirm('Save the source?', 'changed');
  const [stale] = [...found].find(([, { changes }]) => changes?.returning.length) ?? [];
  if (stale)
    throw new ShoalError(
      'CONFLICT',
      `Nothing was changed: ${stale} may be a stale replica. Repair it or leave it out, or add --yes if these people are back`,
    );
};
