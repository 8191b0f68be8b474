import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { formParts } from '../../agent/object/body/form.ts';

const file = (text) => `--b\r\nContent-Disposition: form-data; name="f"; filename="a"\r\n\r\n${text}\r\n`;
const whole = `${file('first')}${file('second')}--b--`;
const textOf = async ({ body }) => String(Buffer.concat(await Array.fromAsync(body)));

const readers = {
  'read at once': textOf,
  'read late': (part) => setImmediate().then(() => textOf(part)),
  skipped: (part) => part.skip(),
};

for (const [how, read] of Object.entries(readers))
  test(`a form that is cut off anywhere is refused, and gives no short file, if its files are ${how}`, async (t) => {
    for (let length = 1; length < whole.length; length++) {
      const source = ReadableStream.from([Buffer.from(whole.slice(0, length))]);
      const texts = [];
      await t.throwsAsync(
        async () => {
          for await (const part of formParts(source, 'multipart/form-data; boundary=b'))
            texts.push(await read(part));
        },
        { code: 'BAD_REQUEST' },
        `${length} bytes`,
      );
      t.true(
        texts.every((text) => [undefined, 'first', 'second'].includes(text)),
        `${length} bytes: ${texts}`,
      );
    }
  });
