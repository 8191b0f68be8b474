/** What policies and access lists ask of a request, and who it is to whoever hears of its change. */
import type { Caller } from '../access/access-list.ts';
import { type Facts, factsOf } from '../bucket-policy/facts.ts';
import { askerOf } from '../model/asker.ts';
import { parseCopySource } from './address.ts';
import type { S3Ask } from './ask.ts';
import type { Input } from './operation.ts';
import type { Headers } from './sign/headers.ts';

type Request = Omit<S3Ask, 'caller'>;

/** Undefined also if the operation does not declare it, since it has no effect then. */
export const inputOf = ({ operation, stated, headers, query }: Request, input: Input): string | undefined => {
  if (stated?.[input] !== undefined || !operation.inputs.has(input)) return stated?.[input];
  return input.startsWith('?') ? (query.get(input.slice(1)) ?? undefined) : headers[input];
};

/** A source can be spelled in many ways. Conditions see one: `bucket/key`, decoded. */
const factInputOf = (ask: Request, input: Input): string | undefined => {
  const value = inputOf(ask, input);
  if (value === undefined || input !== 'x-amz-copy-source') return value;
  const { bucket, key } = parseCopySource(value);
  return `${bucket}/${key}`;
};

const factsAbout =
  (ask: Request) =>
  (project: string, nowMs: number): Facts =>
    factsOf({
      principal: ask.principal,
      signature: ask.signature,
      project,
      headers: ask.headers,
      input: (name) => factInputOf(ask, name),
      isPreparation: ask.operation.isPreparation,
      remoteAddress: ask.remoteAddress,
      isSecure: ask.isSecure,
      tlsVersion: ask.tlsVersion,
      nowMs,
    });

export const callerOf = (ask: Request): Caller => ({
  principal: ask.principal,
  limits: ask.limits,
  asker: askerOf(ask),
  referrer: ask.headers.referer,
  judged: {},
  usedList: () => {
    ask.trail.isByList = true;
  },
  facts: factsAbout(ask),
});

/** The same request, with inputs that do not stand in its headers. */
export const stating = (ask: S3Ask, stated: Headers): S3Ask => {
  const more = { ...ask, stated };
  return { ...more, caller: { ...ask.caller, facts: factsAbout(more) } };
};
