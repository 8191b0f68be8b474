/** `npm run guest [-- debian]`: builds a guest image unless it is there, and prints its path as the last line. */
import { debianImage } from './debian.ts';
import { guestImage } from './guest.ts';

const builders = new Map([
  ['small', guestImage],
  ['debian', debianImage],
]);

try {
  const name = process.argv[2] ?? 'small';
  const build = builders.get(name);
  if (!build) throw new Error(`Unknown guest "${name}": expected ${[...builders.keys()].join(' or ')}`);
  const image = await build((line) => console.error(`guest: ${line}`));
  console.log(image);
} catch (thrown) {
  console.error(String(thrown instanceof Error ? thrown.message : thrown));
  process.exitCode = 1;
}
