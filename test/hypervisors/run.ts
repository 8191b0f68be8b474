/**
 * `npm run hypervisors [-- DRIVER...] [--config FILE] [--save] [--verbose] [--skip-unavailable]`: installs what each
 * driver needs, runs its suite and prints one line for it. docs/operate/hypervisors.md explains the options.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { driverNames, isRemote } from '../../agent/hypervisor/kinds.ts';
import { probeQemu } from '../../agent/hypervisor/qemu/probe.ts';
import { isDom0 } from '../../agent/hypervisor/registry.ts';
import { installPackages, systemPackages } from '../../cli/system-packages.ts';
import { guestImage } from '../guest/guest.ts';
import { guestFor } from './guests.ts';
import { saveResult } from './matrix.ts';
import { inNestedXen, killIfFrozen } from './nested-xen.ts';
import { parseTap, summaryOf } from './tap.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    config: { type: 'string' },
    save: { type: 'boolean' },
    verbose: { type: 'boolean' },
    'skip-unavailable': { type: 'boolean' },
  },
});
const unknown = positionals.find((name) => !driverNames.includes(name));
if (unknown) {
  console.error(`There is no driver ${unknown}. Use ${driverNames.join(', ')}.`);
  process.exit(2);
}
const configFile = values.config && resolve(process.env.INIT_CWD ?? '.', values.config);
const realHosts = configFile
  ? Object.keys(JSON.parse(readFileSync(configFile, 'utf8')).hypervisors ?? {}).filter(
      (name) => driverNames.includes(name) && isRemote(name),
    )
  : [];
if (configFile && realHosts.length === 0) {
  console.error(`${configFile} has no hypervisors.xenserver, hypervisors.esx or hypervisors.hyperv section.`);
  process.exit(2);
}

/** From the `hypervisors` group of cli/system-packages.json. The remote drivers have a `NAME-setup.ts`. */
const packagesOf = { lxc: ['lxc'], uml: ['user-mode-linux', 'uml-utilities', 'gcc', 'libc6-dev'] };

const install = async (name) => {
  const { runtime, guest, hypervisors } = systemPackages;
  const own = Object.entries(hypervisors).filter(([each]) => packagesOf[name]?.includes(each));
  const missing = installPackages({ ...runtime, ...guest, ...Object.fromEntries(own) }, console.error);
  if (missing.length > 0) throw new Error(`As root, run: apt-get install ${missing.join(' ')}`);
  await guestImage();
  if (['lxc', 'uml', 'xen'].includes(name)) await guestFor(name);
  if (isRemote(name)) await guestFor('remote');
  const setup = join(import.meta.dirname, `${name}-setup.ts`);
  if (existsSync(setup) && !realHosts.includes(name)) await (await import(setup)).install();
};

const againstOf = async (name) => {
  if (realHosts.includes(name)) return 'The real hypervisor.';
  if (name === 'qemu') {
    const { accel, version } = await probeQemu('auto');
    return `The real hypervisor: QEMU ${version} ${accel === 'kvm' ? 'with KVM.' : 'with emulation (TCG), not KVM.'}`;
  }
  return {
    lxc: 'The real hypervisor: containers with real agents and networks.',
    uml: 'The real hypervisor: guests with real agents and networks.',
    xen: isDom0()
      ? 'The real hypervisor.'
      : 'The real hypervisor, nested in QEMU. The driver ran in dom0 without an agent.',
    esx: "VMware's simulator vcsim, which boots no guests: one test boots the uploaded files in QEMU. VNC ran only against our own stand-in. Not a real ESXi host.",
    xenserver:
      'Only our own test server, which follows the published XenAPI and boots the disk in QEMU. Not a real XenServer.',
    hyperv:
      'Only our own test cmdlets under real PowerShell 7 and sshd, which boot the disk in QEMU. Not a real Hyper-V host.',
  }[name];
};

const outputOf = async ([program, ...args], env, onSpawn) => {
  const child = spawn(program, args, { env: { ...process.env, ...env }, stdio: ['ignore', 'pipe', 'pipe'] });
  onSpawn?.(child);
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text) => {
      output += text;
      if (values.verbose) process.stderr.write(text);
    });
  await once(child, 'close');
  return output;
};

const runFile = async (name, file) => {
  // Under nested emulation on a busy machine, one boot can outlast ava's usual ten minutes.
  const ava = ['node_modules/.bin/ava', '--tap', '--timeout=30m', file];
  if (realHosts.includes(name))
    return outputOf([process.execPath, ...ava], { SHOAL_HYPERVISOR_CONFIG: configFile });
  const env = { SHOAL_TEST_NODE: process.execPath, NODE_COMPILE_CACHE: resolve('node_modules/.cache/node') };
  const isolated = ['test/runner/isolated-node', ...ava];
  if (name !== 'xen' || isDom0()) return outputOf(isolated, env);
  const work = mkdtempSync(join(tmpdir(), 'shoal-xen-'));
  try {
    // Erasing types is slow under emulation. Importing the suite here fills the cache, and then fails without ava.
    const erased = `--import=${pathToFileURL('cli/erased.js')}`;
    await outputOf([process.execPath, erased, '--eval', `import('./${file}').catch(() => {})`]);
    const settings = [`SHOAL_TEST_NODE=${process.execPath}`, `NODE_OPTIONS=${erased}`];
    const qemu = await inNestedXen(work, ['env', ...settings, ...isolated]);
    let isFrozen = false;
    const output = await outputOf(qemu, {}, (child) => killIfFrozen(child, () => (isFrozen = true)));
    // A test that has already failed is reported, and gets no second chance.
    if (!isFrozen || /^not ok /m.test(output)) return output;
    console.error('The emulated machine around Xen froze. Running the suite once more.');
    return await outputOf(qemu, {}, (child) => killIfFrozen(child, () => {}));
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
};

const runDriver = async (name) => {
  if (['lxc', 'uml'].includes(name) && process.getuid() !== 0) {
    console.error(`The ${name} driver needs root.`);
    return [{ title: `${name}: as root`, outcome: 'unseen' }];
  }
  try {
    await install(name);
  } catch (error) {
    if (!values['skip-unavailable'] || process.env.CI) throw error;
    console.error(`Skipping the ${name} suite: ${error.message}`);
    return [{ title: `${name}: set-up`, outcome: 'unseen' }];
  }
  const files = globSync(`test/hypervisors/${name}{,-*}.suite.ts`).sort().toReversed();
  if (files.length === 0) throw new Error('It has no suite.');
  const tests = [];
  for (const file of files) {
    const output = await runFile(name, file);
    const results = parseTap(output);
    if (!values.verbose && results.some(({ outcome }) => outcome === 'failed')) console.error(output);
    tests.push(...results);
  }
  return tests;
};

for (const name of [positionals, realHosts, driverNames].find((names) => names.length > 0)) {
  const tests = await runDriver(name).catch((error) => {
    console.error(`Cannot run the ${name} suite: ${error.message}`);
    return [{ title: `${name}: set-up`, outcome: 'failed' }];
  });
  console.log(`${name}: ${summaryOf(tests)}`);
  if (tests.some(({ outcome }) => outcome === 'failed')) process.exitCode = 1;
  if (values.save) saveResult(name, { against: await againstOf(name), tests });
}
