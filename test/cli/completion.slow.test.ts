import test from 'ava';
import { lacking, skipIf } from '../skip.ts';
import { checkCompletion } from './shells.ts';

for (const shell of ['zsh', 'fish'])
  skipIf(test.serial, lacking(shell))(
    `completion: ${shell} completes commands, options, values and files`,
    (t) => checkCompletion(t, shell),
  );
