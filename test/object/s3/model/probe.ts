/** Amazon's SDK before the S3 door, and a record of the members that a test has shown to work. */
import { isDeepStrictEqual } from 'node:util';
import * as sdk from '@aws-sdk/client-s3';
import { noonMs } from '../../outline.ts';
import { serveS3 } from '../serve.ts';
import { access, secret } from '../sign.ts';
import { pathsIn } from './schema.ts';

const exported = { ...sdk };

export const hook = 'arn:shoal:sqs::h:webhook';

/** An expected object names some of the fields; a function is a test. */
const fits = (value, expected) => {
  if (typeof expected === 'function') return value !== undefined && expected(value);
  if (Array.isArray(expected))
    return value?.length === expected.length && expected.every((one, at) => fits(value[at], one));
  if (expected?.constructor !== Object) return isDeepStrictEqual(value, expected);
  return value !== undefined && Object.entries(expected).every(([name, one]) => fits(value[name], one));
};

export const openProbe = async (t, parts = {}) => {
  const served = await serveS3(t, {
    wallMs: () => noonMs,
    webhooks: [{ name: 'h', url: 'http://127.0.0.1:1/' }],
    ...parts,
  });
  const client = new sdk.S3Client({
    endpoint: served.url,
    region: 'us-east-1',
    forcePathStyle: true,
    credentials: { accessKeyId: access, secretAccessKey: secret },
    maxAttempts: 1,
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
  });
  t.teardown(() => client.destroy());
  /** `Operation Path`. `seen` has all that any answer had. */
  const [inputs, outputs, seen] = [new Set(), new Set(), new Set()];
  const note = (set, operation, value) => {
    for (const path of pathsIn(value)) set.add(`${operation} ${path}`);
  };

  /** `tamper` changes the request before it is signed. A refusal is `{ error }`, and has the status if it has no body. */
  const send = async (operation, input, tamper = undefined) => {
    const command = new exported[`${operation}Command`](structuredClone(input));
    const change = (next) => (args) => {
      tamper(args.request);
      return next(args);
    };
    if (tamper) command.middlewareStack.add(change, { step: 'build', priority: 'low' });
    // The SDK resets it from the `Date` of each answer, which has the real time.
    client.config.systemClockOffset = noonMs - Date.now();
    try {
      const { $metadata, ...output } = await client.send(command);
      if (output.Body) output.Body = await output.Body.transformToString();
      note(seen, operation, output);
      return { ...output, error: 'none' };
    } catch (thrown) {
      if (!thrown.$metadata?.httpStatusCode) throw thrown;
      return { error: thrown.Code ?? thrown.$metadata.httpStatusCode, headers: thrown.$response.headers };
    }
  };
  const check = (operation, given, answer, expected) =>
    t.true(fits(answer, expected), `${operation} ${JSON.stringify({ given, answer, expected })}`);

  /** The answer has these members. */
  const shows = async (operation, input, expected = {}) => {
    const answer = await send(operation, input);
    check(operation, input, answer, { error: 'none', ...expected });
    note(outputs, operation, expected);
    return answer;
  };

  /** With `given` the result is as expected, and with `base` alone it is not. `look` finds the result, default the answer. */
  const takes = async (operation, base, given, expected, look = (answer) => answer) => {
    const result = async (more) =>
      look(await send(operation, { ...(await (base.call?.() ?? base)), ...more }));
    t.false(fits(await result({}), expected), `${operation} does the same without ${JSON.stringify(given)}`);
    check(operation, given, await result(given), expected);
    note(inputs, operation, given);
  };

  /** What is put is read back. */
  const keeps = async (operation, base, given, [reader, expected = given]) => {
    await shows(operation, { ...base, ...given });
    await shows(reader, base, expected);
    note(inputs, operation, given);
  };

  let count = 0;
  const bucket = async (more = {}) => {
    const Bucket = `bucket-${++count}`;
    await shows('CreateBucket', { Bucket, ...more });
    return { Bucket };
  };
  return { ...served, send, shows, takes, keeps, check, note, bucket, inputs, outputs, seen };
};
