/** The last section of the Object Storage page: what becomes of each input and output that Swift documents. */
import { readFileSync } from 'node:fs';
import { callTitles } from '../../agent/object/swift/call.ts';
import { callsWithToken, inputs } from '../../agent/object/swift/inputs.ts';
import { errorTable } from '../../proto/error.ts';
import { absentOutputs } from '../object/swift/reference.ts';
import { code, generatedNote, page, table } from './markdown.ts';

const heading = '## Headers and parameters';
const kinds = { form: 'field', part: "a file's", pax: 'attribute' };

const nameOf = (name) =>
  name.replace(
    /^(?:(form|part|pax):)?(.*)/,
    (_, kind, rest) => `${kind ? `${kinds[kind]} ` : ''}${code(rest)}`,
  );
const cells = ({ calls, names }) => [
  names.map(nameOf).join(', '),
  calls === callsWithToken ? 'all below `/v1/`' : calls.map((call) => callTitles[call]).join(', '),
];
const reasonOf = ({ why }) =>
  why
    .replace(/^Cannot use the \w+ NAME: /, '')
    .replace("'NAME' ", '')
    .replace(/^./, (first) => first.toUpperCase());

export const objectStoragePage = () =>
  page(
    `${readFileSync('docs/api/object-storage.md', 'utf8').split(heading)[0]}${heading}`,
    generatedNote,
    "These are the inputs that Swift's API reference and the documentation of its middleware name. Any other is ignored, as in Swift.",
    '### Inputs that take effect',
    table(['Input', 'Calls'], inputs.filter(({ refusal, whyIgnored }) => !refusal && !whyIgnored).map(cells)),
    '### Inputs that are refused',
    table(
      ['Input', 'Calls', 'Status', 'Reason'],
      inputs
        .filter(({ refusal }) => refusal)
        .map((some) => [
          ...cells(some),
          String(errorTable[some.refusal.code].status),
          `${reasonOf(some.refusal)}.`,
        ]),
    ),
    '### Inputs that are ignored',
    table(
      ['Input', 'Calls', 'Reason'],
      inputs.filter(({ whyIgnored }) => whyIgnored).map((some) => [...cells(some), some.whyIgnored]),
    ),
    '### Answers',
    'Answers have every header and field that Swift documents, except these.',
    table(
      ['Header', 'Calls', 'Reason'],
      absentOutputs.map((some) => [...cells(some), some.why]),
    ),
  );
