/** Walks every input and output that Swift documents: each call runs with and without each of its inputs. */
import test from 'ava';
import { callTitles } from '../../../agent/object/swift/call.ts';
import { inputs } from '../../../agent/object/swift/inputs.ts';
import { errorTable } from '../../../proto/error.ts';
import { c, large, other, plainCalls, proofs, trialOf } from './proofs.ts';
import { absentOutputs, documentedInputs, documentedOutputs, inEveryAnswer, words } from './reference.ts';
import { openTrials, soon } from './trial.ts';

const declared = inputs.flatMap(({ calls, names, ...decision }) =>
  calls.flatMap((call) => names.map((name) => ({ call, name, ...decision }))),
);
const isTaken = ({ refusal, whyIgnored }) => !refusal && !whyIgnored;
const proofOf = ({ call, name }) => proofs[`${call} ${name}`] ?? proofs[name];

test('every input that Swift documents is decided once, and every proof is of one that is taken', (t) => {
  const decided = declared.map(({ call, name }) => `${call} ${name}`);
  t.deepEqual(
    documentedInputs.filter((input) => !decided.includes(input)),
    [],
  );
  t.deepEqual(
    decided.filter((input, at) => decided.indexOf(input) !== at),
    [],
  );
  const used = declared.filter(isTaken).map(proofOf);
  t.deepEqual(
    Object.keys(proofs).filter((name) => !used.includes(proofs[name])),
    [],
  );
});

const wordsOf = (name, { value, star = 'A' }) => {
  const [bare, only] = name.replace('*', star).split('=');
  return { sent: name === 'Content-Length' ? '' : `${bare}=${only ?? value}`, unsent: `-${bare}` };
};

for (const call of Object.keys(callTitles))
  test(`${callTitles[call]}: each input takes effect, is refused without a change, or changes nothing`, async (t) => {
    const run = await openTrials(t);
    const plain = await run(trialOf(call, ''));
    const untouched = await run({ ...trialOf(call, ''), line: 'GET /info' });
    for (const input of declared.filter((one) => one.call === call)) {
      const { name, refusal } = input;
      if (isTaken(input)) {
        const proof = proofOf(input) ?? t.fail(`${name} has no proof`);
        const { sent, unsent } = wordsOf(name, proof);
        for (const [word, isThere] of [
          [sent, !proof.hides],
          [unsent, Boolean(proof.hides)],
        ]) {
          const { told, state } = await run(trialOf(call, word, proof));
          const text = `${told}\n${state}`;
          t.is(
            text.includes(proof.shows ?? proof.hides),
            isThere,
            `${word}: ${proof.shows ?? proof.hides} in\n${text}`,
          );
        }
        continue;
      }
      const { answer, told, state } = await run(
        trialOf(call, wordsOf(name, { value: refusal ? 'c/o' : 'true' }).sent),
      );
      if (!refusal) t.deepEqual([told, state], [plain.told, plain.state], name);
      else {
        const why = refusal.why.replace('NAME', name.replaceAll(/^\?|=.*/g, '').toLowerCase());
        t.deepEqual(
          [answer.status, answer.body, state],
          [errorTable[refusal.code].status, why, untouched.state],
          name,
        );
      }
    }
  });

const settings = `X-Container-Read=.r:* X-Container-Write=p2:* X-Container-Meta-A=1 X-Container-Meta-Access-Control-Allow-Origin=*
  X-Container-Meta-Access-Control-Max-Age=1 X-Container-Meta-Access-Control-Expose-Headers=a X-Container-Meta-Quota-Bytes=9999
  X-Container-Meta-Quota-Count=99 X-Container-Meta-Temp-URL-Key-2=l X-Versions-Enabled=true`;
const everything = [
  `POST / X-Account-Meta-A=1 X-Account-Meta-Temp-URL-Key=k X-Account-Meta-Temp-URL-Key-2=l X-Account-Quota-Bytes=9999
    X-Account-Quota-Count=99 X-Account-Access-Control={"admin":["p2:*"]}`,
  `${c} ${settings}`,
  'PUT /v-1 X-Versions-Location=c',
  'PUT /history X-History-Location=c',
  `PUT /c/o X-Object-Meta-A=1 Content-Encoding=a Content-Disposition=a X-Delete-At=${soon} < hello`,
  large,
  'PUT /c/d-1 X-Object-Manifest=c/o',
  ...other,
  'PUT /v1/$B/c/e',
  'PUT /c/link X-Symlink-Target=c/e X-Symlink-Target-Account=$B X-Symlink-Target-Etag=d41d8cd98f00b204e9800998ecf8427e',
];
const ofContainers = (method) =>
  ['/c ?format=json ?delimiter=-', '/v-1', '/history'].map((rest) => `${method} ${rest}`);
const ofObjects = (method) =>
  ['o Origin=http://a', 'large ?part-number=1', 'd-1', 'link ?symlink=get'].map(
    (rest) => `${method} /c/${rest}`,
  );

/** Requests whose answers together have all outputs of the call. Default its plain one. */
const fullCalls = {
  listContainers: ['GET / ?format=json'],
  listObjects: ofContainers('GET'),
  headContainer: ofContainers('HEAD'),
  deleteContainer: ['DELETE /history'],
  getObject: ofObjects('GET'),
  headObject: ofObjects('HEAD'),
  deleteObject: ['DELETE /c/o ?version-id=$V'],
  extractArchive: ['PUT /c ?extract-archive=tar Accept=application/json < tar:new'],
  bulkDelete: ['POST / ?bulk-delete Accept=application/json < c/o'],
  preflight: [`${plainCalls.preflight.line} Access-Control-Request-Headers=a`],
};

test('every output that Swift documents is sent, unless it is declared absent', async (t) => {
  const run = await openTrials(t);
  for (const [call, names] of Object.entries(documentedOutputs)) {
    const sent = [];
    for (const line of fullCalls[call] ?? [plainCalls[call].line]) {
      const { answer } = await run({ given: everything, line });
      t.true(answer.status < 300, line);
      const fields = [...answer.body.matchAll(/"([\w ]+)":/g)].map(
        ([, field]) => `json:${field.replaceAll(' ', '_')}`,
      );
      sent.push(...Object.keys(answer.headers), ...fields);
    }
    const isSent = (name) => sent.some((one) => new RegExp(`^${name.replace('*', '.+')}$`, 'i').test(one));
    const absent = absentOutputs.flatMap((some) => (some.calls.includes(call) ? some.names : []));
    const missing = [...inEveryAnswer, ...words(names)].filter((name) => !isSent(name));
    t.deepEqual(missing.toSorted(), absent.toSorted(), call);
  }
});

test('a copy with If-None-Match * replaces nothing, whichever way it is made', async (t) => {
  const run = await openTrials(t);
  const given = [large, 'PUT /c/new < kept'];
  for (const [source, and] of [
    ['o'],
    ['o', 'Range=bytes=0-1'],
    ['large'],
    ['large', '?multipart-manifest=get'],
  ]) {
    const { answer, state } = await run(trialOf('copyObject', 'If-None-Match=*', { given, source, and }));
    t.true(answer.status === 412 && state.includes('body kept'), `${source} ${and}`);
    t.is(
      (await run(trialOf('copyObject', 'If-None-Match=*', { given: [large], source, and }))).answer.status,
      201,
    );
  }
});

test("a copy's If-Match is about its source", async (t) => {
  const run = await openTrials(t);
  const { answer } = await run(trialOf('copyObject', 'If-Match=5d41402abc4b2a76b9719d911017c592'));
  t.is(answer.status, 201);
});

test('values that ask for nothing are not refused', async (t) => {
  const run = await openTrials(t);
  const { answer } = await run(
    trialOf('updateContainer', 'X-Container-Sync-To= X-Container-Rfc-Compliant-Etags=False X-Unknown=1'),
  );
  t.is(answer.status, 204);
});

test('an attribute or a field that no header can hold stores nothing', async (t) => {
  const run = await openTrials(t);
  for (const [call, input] of [
    ['extractArchive', 'pax:user.meta.a=\u0001'],
    ['extractArchive', 'pax:user.meta.(a)=1'],
    ['postForm', 'form:content-encoding=\u0001'],
  ]) {
    const { told, state } = await run(trialOf(call, input));
    t.regex(told, /status 400|400 Bad Request/, input);
    t.regex(state, /status 404/, input);
  }
});

test('a bulk upload to an account skips files that are in no folder', async (t) => {
  const { told } = await (await openTrials(t))({ line: 'PUT / ?extract-archive=tar < tar:loose' });
  t.regex(told, /No Valid Files.*Errors:\.$/s);
});
