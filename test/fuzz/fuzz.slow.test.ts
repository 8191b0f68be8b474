import test from 'ava';
import { search } from './search.ts';

test('fuzz: the decoders withstand a longer search', search(60_000));
