import test from 'ava';
import {
  contains,
  formatIp,
  overlaps,
  parseCidr,
  parseIp,
  parseIpOrCidr,
  prefixAt,
} from '../../agent/network/address/ip.ts';
import { eui64Address, parseMac } from '../../agent/network/address/mac.ts';
import { findFreePrefix, mergePrefixes } from '../../agent/network/address/prefixes.ts';
import { prng } from '../sim/prng.ts';

test('addresses: text is made canonical, and ambiguous forms are refused', (t) => {
  t.is(parseIp('2001:DB8:0:0::01').text, '2001:db8::1');
  t.is(parseCidr('10.0.0.77/24').text, '10.0.0.0/24');
  t.is(eui64Address('2001:db8::/64', parseMac('FA-16-3E-01-02-03')), '2001:db8::f816:3eff:fe01:203');
  for (const text of ['10.1', '010.0.0.1', 'fe80::1%eth0', '10.0.0.0/33', '10.0.0.0/08', '10.0.0.0/8\n', ''])
    t.throws(() => parseIpOrCidr(text), { code: 'BAD_REQUEST' });
});

test('addresses: mutated text is refused, or parses to a form that parses to itself', (t) => {
  const random = prng(1);
  const parsers = [(text) => parseIpOrCidr(text).text, parseMac];
  for (let round = 0; round < 2_000; round++) {
    const letters = [
      ...random.pick(['10.20.30.40/24', '2001:db8::1/64', '::ffff:1.2.3.4', 'fa:16:3e:00:00:01']),
    ];
    letters.splice(random.int(letters.length + 1), random.int(4), random.pick([...'019af:./% \n;', '']));
    for (const parse of parsers) {
      let text: string;
      try {
        text = parse(letters.join(''));
      } catch (error) {
        t.is(error.code, 'BAD_REQUEST');
        continue;
      }
      t.regex(text, /^[0-9a-f:./]+$/);
      t.is(parse(text), text);
    }
  }
});

test('prefixes: merging and allocation agree with a search of every address', (t) => {
  const random = prng(2);
  const some = () =>
    Array.from({ length: 1 + random.int(5) }, () => prefixAt(4, BigInt(random.int(64)), 27 + random.int(5)));
  const addresses = Array.from({ length: 64 }, (_, value) => parseIp(formatIp(4, BigInt(value))));
  for (let round = 0; round < 200; round++) {
    const [pool, taken, length] = [some(), some(), 27 + random.int(5)];
    const isFree = (ip) =>
      pool.some((area) => contains(area, ip)) && !taken.some((each) => overlaps(each, ip));
    const expected = addresses
      .map(({ first }) => prefixAt(4, first, length))
      .find((prefix) => addresses.filter((ip) => contains(prefix, ip)).every(isFree));
    t.is(findFreePrefix(mergePrefixes(pool), taken, length)?.text, expected?.text);
  }
});
