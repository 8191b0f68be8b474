/** Installs the programs that the tests drive and builds the guest image. No later step needs the network. */
import { normalize } from 'node:path';
import { installPackages, systemPackages } from '../../cli/system-packages.ts';
import { debianImage } from '../guest/debian.ts';
import { guestImage } from '../guest/guest.ts';
import { secureGuestImage, secureGuestMissing } from '../hypervisors/secure-guest.ts';

const { runtime, guest, test, slow } = systemPackages;
/** CI runs these, and they need no package of the group `slow`. */
const slowInCi = ['test/upgrade/upgrade.slow.test.ts', 'test/e2e/quick-start.slow.test.ts'];
const runsSlow = process.argv
  .slice(2)
  .filter((arg) => !slowInCi.includes(arg))
  .some((arg) => arg === '--full' || /^(\.\/)?test\b(?!.*(?<!\.slow)\.test\.ts$)/.test(arg));
const missing = installPackages({ ...runtime, ...guest, ...test, ...(runsSlow && slow) }, console.log);

if (missing.length > 0) {
  console.error(`Some tests cannot run. As root, run: apt-get install ${missing.join(' ')}`);
  if (process.env.CI) process.exit(1);
}
if (!missing.some((name) => name in guest)) await guestImage((line) => console.log(`Guest image: ${line}`));

/** Is one of these files named, or a folder above it? */
const runs = (...files: string[]): boolean =>
  process.argv
    .slice(2)
    .some((arg) => arg === '--full' || files.some((file) => file.startsWith(normalize(arg))));
if (process.getuid?.() === 0 && runs('test/network/cloud-init.slow.test.ts'))
  await debianImage((line) => console.log(`Debian image: ${line}`));
if (
  runs('test/hypervisors/secure-boot.slow.test.ts', 'test/compute/move/tpm.slow.test.ts') &&
  !secureGuestMissing()
)
  for (const loader of ['signed', 'unsigned'] as const) await secureGuestImage(loader);
