import test from 'ava';
import { generateKey, parsePublicKey } from '../../../agent/compute/key-pair/ssh-key.ts';

const { text, privateKey, fingerprint } = await generateKey('ecdsa', 'me');
const [type, base64] = text.split(' ');
const blob = Buffer.from(base64, 'base64');

test('a key in a wrong form is refused with what to do about it', (t) => {
  for (const [message, given] of [
    [/UTF-16/, [...text].join('\0')],
    [/\.pub file/, privateKey],
    [/ssh-keygen -i/, ' -----BEGIN PUBLIC KEY-----\nAAAA'],
    [/several lines/, `${text.slice(0, 50)}\n${text.slice(50)}`],
    [/several lines/, ` ${type}  ${base64.slice(0, 30)} \r\n${base64.slice(30, -1)}`],
    [/base64/, `${type} ${base64}!`],
    [/another type/, `ssh-rsa ${base64}`],
  ])
    t.throws(() => parsePublicKey(given), { code: 'BAD_REQUEST', message });
});

test("a key may lack its padding, have more spaces, or be a FIDO token's", (t) => {
  t.is(parsePublicKey(` ${type}  ${base64.replace('=', '')}`).fingerprint, fingerprint);
  const fido = `sk-${type}@openssh.com`;
  const fields = [
    Buffer.of(0, 0, 0, fido.length),
    Buffer.from(fido),
    blob.subarray(4 + type.length),
    Buffer.from('\0\0\0\x04ssh:'),
  ];
  t.notThrows(() => parsePublicKey(`${fido} ${Buffer.concat(fields).toString('base64')}`));
});
