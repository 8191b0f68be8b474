import test from 'ava';
import { checkCompletion } from './shells.ts';

test('completion: bash completes commands, options, values and files', (t) => checkCompletion(t, 'bash'));
