import test from 'ava';
import { lastConsoleLine } from '../../cli/server/boot-progress.ts';
import { plainText } from '../../cli/server/plain-text.ts';

test('console log: text stays, and colours, titles and carriage returns go', (t) => {
  t.is(plainText('\x1b[1;32mok\x1b[0m\tgrün\r\n\x1b]0;title\x07next'), 'ok\tgrün\nnext');
});

test('console log: no control character survives, in any pair', (t) => {
  const characters = Array.from({ length: 0xa0 }, (_, code) => String.fromCharCode(code));
  const results = characters.flatMap((a) => characters.map((b) => plainText(`${a}\x1b[0m${b}[2J`)));
  t.notRegex(results.join(''), /[^\t\n -~]/);
});

test("a booting guest's last line is short, and cannot steer the terminal", (t) => {
  t.is(
    lastConsoleLine(
      'old\r\n[\u001b[32m OK \u001b[0m]\tssh\u001b]0;title\u0007\u202e\u009b\r\n\u001b[2J\n--\n',
    ),
    '[ OK ] ssh',
  );
  t.is(lastConsoleLine('x'.repeat(9999)).length, 160);
  t.is(lastConsoleLine(''), undefined);
});
