/** Refuses a request that has an input which `inputs.ts` refuses for its call. */
import { ShoalError } from '../../../proto/error.ts';
import type { Ask } from './ask.ts';
import type { Call } from './call.ts';
import { inputs } from './inputs.ts';

const refused = inputs.flatMap(({ calls, names, refusal }) =>
  refusal
    ? names.flatMap((text) => {
        const [name = '', only] = text.replace('?', '').toLowerCase().split('=');
        return calls.map((call) => ({ ...refusal, call, name, only, isParameter: text.startsWith('?') }));
      })
    : [],
);
const refusedByCall = Map.groupBy(refused, ({ call }) => call);

export const checkInputs = (call: Call, { headers, query }: Pick<Ask, 'headers' | 'query'>): void => {
  for (const { name, only, isParameter, unless, code, why } of refusedByCall.get(call) ?? []) {
    const value = isParameter ? query.get(name) : headers[name];
    if (value === null || value === undefined || unless?.test(String(value))) continue;
    if (only === undefined || value === only) throw new ShoalError(code, why.replace('NAME', name));
  }
};
