/**
 * The regular expressions of list filters. Like Nova's database, they ignore case. RE2 matches in time linear in the
 * text; JavaScript's own engine backtracks, so that one pattern could hold the agent for hours.
 */
import { RE2JS } from 're2js';
import { ShoalError } from '../../../proto/error.ts';
import { patternCharsMax, patternStepsMax } from '../limits.ts';

/** The result tells whether the pattern occurs anywhere in a text. Throws BAD_REQUEST. */
export const compilePattern = (pattern: string): ((text: string) => boolean) => {
  const refuse = (reason: string): ShoalError =>
    new ShoalError(
      'BAD_REQUEST',
      `Cannot read the pattern ${JSON.stringify(pattern.slice(0, 40))}: ${reason}`,
    );
  if (pattern.length > patternCharsMax) throw refuse(`it has more than ${patternCharsMax} characters`);
  let compiled: RE2JS;
  try {
    compiled = RE2JS.compile(pattern, RE2JS.CASE_INSENSITIVE);
  } catch (thrown) {
    throw refuse((thrown as Error).message);
  }
  if (compiled.programSize() > patternStepsMax) throw refuse('it repeats too much');
  return (text) => compiled.test(text);
};
