/** The files that transfers read and write: those that cannot be saved, and those that change. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { putFile, saveBody } from '../../cli/object/store.ts';

const folderFor = (t) => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'shoal-output-'));
  t.teardown(() => fs.rmSync(folder, { recursive: true }));
  return folder;
};

test('object: a download that cannot be saved names the file, not its draft', async (t) => {
  const folder = folderFor(t);
  for (const file of [folder, join(folder, 'missing/file')])
    t.is((await t.throwsAsync(saveBody(new Response('new'), file, () => {}))).path, file);
});

/** What is announced and what is sent, if `change` happens when the request begins. */
const upload = async (file, change = () => {}) => {
  const sent = { announced: 0, bytes: 0 };
  const call = async (_, { headers, bytes }) => {
    change();
    sent.announced = Number(headers['content-length']);
    for await (const piece of bytes) sent.bytes += piece.length;
  };
  await putFile({ object: { call } }, {}, file, () => {});
  return sent;
};

test('an upload sends as many bytes as it announces, or fails', async (t) => {
  const { length } = fs.readFileSync('/proc/version');
  t.deepEqual(await upload('/proc/version'), { announced: length, bytes: length });
  const [log, size] = [join(folderFor(t), 'log'), 200_000];
  fs.writeFileSync(log, Buffer.alloc(size));
  t.deepEqual(await upload(log, () => fs.appendFileSync(log, 'more')), { announced: size, bytes: size });
  await t.throwsAsync(
    upload(log, () => fs.truncateSync(log, 5)),
    { code: 'CONFLICT', message: /became shorter/ },
  );
});
