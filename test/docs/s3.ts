/** The tables of docs/api/s3.md that follow from the declaration of S3's operations. */
import { readFileSync } from 'node:fs';
import { ignored, refusals } from '../../agent/object/s3/inputs.ts';
import { operations } from '../../agent/object/s3/operations.ts';
import { code, table } from './markdown.ts';

const secrets = {
  absence: 'to learn that a key is missing',
  tags: 'to see tags',
  retention: 'to see the retention',
  hold: 'to see the legal hold',
};

const inputsText = (inputs) =>
  [...new Set(inputs.map((input) => code(input.replace(/^x-amz-grant-.*/, 'x-amz-grant-*'))))].join(', ');

const needText = ({ action, versionAction, when, reveals, isOwnersOnly, isInitiators }) =>
  [
    code(action.slice('s3:'.length)),
    versionAction && `(${code(versionAction.slice('s3:'.length))})`,
    when && `with ${inputsText(when)}`,
    reveals && secrets[reveals],
    isOwnersOnly && 'as the owner',
    isInitiators && 'unless the user began the upload',
  ]
    .filter(Boolean)
    .join(' ');

const needsOn = (needs, ...kinds) =>
  needs
    .filter(({ on }) => kinds.includes(on))
    .map((need) => (need.on === 'source' ? `Source: ${needText(need)}` : needText(need)))
    .join('<br>');

const having = (inputs) => {
  const names = Object.keys(operations).filter((name) =>
    inputs.some((one) => operations[name].inputs.has(one)),
  );
  return names.length > 6 ? `${names.length} operations` : names.join(', ');
};

const tables = () => [
  table(
    ['Operation', 'On the bucket', 'On the object'],
    Object.entries(operations).map(([name, { needs }]) => [
      name,
      needsOn(needs, 'account', 'bucket'),
      needsOn(needs, 'object', 'source'),
    ]),
  ),
  table(
    ['Refused input', 'Of', 'Error', 'Not supported'],
    refusals.map(({ inputs, code: error, feature }) => [
      inputsText(inputs),
      having(inputs),
      code(error),
      feature,
    ]),
  ),
  table(
    ['Ignored input', 'Of', 'Reason'],
    [...Map.groupBy(Object.keys(ignored), (input) => ignored[input])].map(([reason, inputs]) => [
      inputsText(inputs),
      having(inputs),
      reason,
    ]),
  ),
];

/** Each replaces the table that has its first line. */
export const s3Page = () =>
  tables().reduce(
    (page, text) => {
      const start = page.indexOf(text.slice(0, text.indexOf('\n')));
      if (start < 0) throw new Error(`docs/api/s3.md lacks the table ${text.split('\n')[0]}`);
      return page.slice(0, start) + text + page.slice(page.indexOf('\n\n', start));
    },
    readFileSync('docs/api/s3.md', 'utf8'),
  );
