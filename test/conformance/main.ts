/** `npm run conformance`: runs Debian's Tempest against a dev cluster or a given cloud. See docs/develop/conformance.md. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { installPackages, systemPackages } from '../../cli/system-packages.ts';
import { startCloud } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { packageOf, plugins } from './plugins.ts';
import { prepareCloud } from './prepare.ts';
import { countResults } from './results.ts';
import { runTempest } from './tempest.ts';

const path = (text) => resolve(process.env.INIT_CWD ?? '.', text);
const count = (text) => {
  if (!/^[1-9]\d?$/.test(text)) throw new InvalidArgumentError('Give a number from 1 to 99.');
  return Number(text);
};

const options = new Command('npm run conformance --')
  .option('--cloud <name>', "an admin's entry in clouds.yaml; default: a new dev cluster of three hosts")
  .option('--list <file>', 'test ids, one a line; default: OpenStack Powered Platform 2022.11', path)
  .addOption(new Option('--regex <pattern>', 'the tests whose ids match').conflicts('list'))
  .addOption(
    new Option('--plugin <name>', "a plug-in's tests of what shoal supports").choices(Object.keys(plugins)),
  )
  .option('--no-ssh', 'do not log in to guests, which skips some tests')
  .option('--concurrency <count>', "Tempest's workers", count, 6)
  .option('--out <dir>', "a new folder for Tempest's configuration and logs", path)
  .exitOverride(({ exitCode }) => process.exit(exitCode && 2))
  .parse()
  .opts();

const plugin = plugins[options.plugin];
const regex = options.regex ?? (options.list ? undefined : plugin?.regex);

const setUp = () => {
  const { runtime, guest, conformance } = systemPackages;
  const missing = installPackages(
    { ...(!options.cloud && runtime), ...guest, ...conformance, ...(plugin && packageOf(plugin)) },
    console.error,
  );
  if (missing.length > 0) throw new Error(`As root, run: apt-get install ${missing.join(' ')}`);
  return guestImage((line) => console.error(`Guest image: ${line}`));
};

const test = async (image, env) => {
  const listFile = options.list ?? join(import.meta.dirname, 'powered.txt');
  const listed = regex ? [] : readFileSync(listFile, 'utf8').match(/^[^#\s]\S*/gm);
  if (!listed) throw new Error(`${listFile} names no test`);
  const out = options.out ?? mkdtempSync(join(tmpdir(), 'shoal-tempest-'));
  mkdirSync(out, { recursive: true, mode: 0o700 });
  await using cloud = await prepareCloud({ ...env, OS_CLOUD: env.OS_CLOUD ?? options.cloud }, image);
  console.error(`Running Tempest. Its output goes to ${join(out, 'run.log')}`);
  const results = await runTempest(out, cloud, { ...options, plugin, regex, listed });
  const { lines, isPassed } = countResults(results, listed);
  for (const line of lines) console.log(line);
  return isPassed ? 0 : 1;
};

const testDevCluster = async (image) => {
  const cluster = await startCloud(3);
  try {
    return await test(image, {
      OS_CLIENT_CONFIG_FILE: join(cluster.directory, 'clouds.yaml'),
      OS_CLOUD: 'shoal',
    });
  } finally {
    await cluster.stop();
  }
};

const main = async () => {
  const image = await setUp();
  if (options.cloud) return test(image, {});
  if (process.env.SHOAL_IS_ISOLATED) return testDevCluster(image);
  // The dev cluster and its guests get a network namespace with no route out.
  const isolatedNode = join(import.meta.dirname, '../runner/isolated-node');
  const env = { ...process.env, SHOAL_TEST_NODE: process.execPath, SHOAL_IS_ISOLATED: 'true' };
  return spawnSync(isolatedNode, process.argv.slice(1), { env, stdio: 'inherit' }).status ?? 2;
};

// Ctrl-C ends Tempest, and this process then deletes what it made.
process.on('SIGINT', () => {});
process.exitCode = await main().catch((error) => {
  console.error(`Cannot run Tempest: ${error.message}`);
  return 2;
});
