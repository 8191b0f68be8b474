/** A dev cluster with an empty project, in which a tool builds the stack of docs/examples as a plain member. */
import { copyFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { blocksIn, checkout, readPage } from '../docs/blocks.ts';
import { run, shoalBin, startCloud } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';

export const condaPrefix = process.env.CONDA_PREFIX ?? '';

export const condaLacks = (program) =>
  !existsSync(join(condaPrefix, 'bin', program)) &&
  `${program} is not in the active conda environment (see docs/guides/automation.md)`;

/** The `sh` blocks of one section of the guide. */
export const guideBlocks = (heading) =>
  blocksIn(readPage('docs/guides/automation.md')).flatMap((block) =>
    block.heading === heading && block.language === 'sh' ? block.text : [],
  );

export const member = { username: 'nemo', password: 'anemone', project_name: 'reef' };

/** Adds the entry `member` to the cloud's clouds.yaml. */
export const addMember = async (cloud) => {
  const [passwordFile, cloudsFile] = ['password', 'clouds.yaml'].map((name) => join(cloud.directory, name));
  writeFileSync(passwordFile, member.password);
  await cloud.shoalOk('project', 'create', member.project_name);
  await cloud.shoalOk(
    'user',
    'create',
    member.username,
    '--project',
    member.project_name,
    '--password-file',
    passwordFile,
  );
  const { clouds } = parse(readFileSync(cloudsFile, 'utf8'));
  clouds.member = { ...clouds.shoal, auth: { ...clouds.shoal.auth, ...member } };
  writeFileSync(cloudsFile, stringify({ clouds }, { aliasDuplicateObjects: false }));
};

/** Resolves with a function that runs a script in a folder with the examples, and resolves with its output. */
export const openProject = async (t) => {
  const cloud = await startCloud(1);
  t.teardown(cloud.stop);
  await addMember(cloud);
  const home = cloud.directory;
  for (const name of ['stack.tf', 'stack.yml'])
    copyFileSync(join(checkout, 'docs/examples', name), join(home, name));
  const env = {
    HOME: home,
    TF_CLI_CONFIG_FILE: '',
    PATH: `${condaPrefix}/bin:${process.env.PATH}`,
    OS_CLIENT_CONFIG_FILE: join(home, 'clouds.yaml'),
    OS_CLOUD: 'member',
    disk: await guestImage(),
  };
  return async (commands) => {
    const script = `shoal() { "${process.execPath}" "${shoalBin}" "$@"; }\nexec </dev/null\n${commands}`;
    const { status, out, err } = await run('bash', ['-ec', script], env, home);
    t.is(status, 0, `${commands}\n${out.slice(-4000)}${err}`);
    return out;
  };
};

export const checkStack = async (t, sh) => {
  const seen = await sh(
    "shoal server ssh web -i stack-key -- 'hostname; until ls /dev/vdb; do sleep 1; done'",
  );
  t.is(seen, 'web\n/dev/vdb\n');
  t.like(JSON.parse(await sh('shoal server show db --output json')), {
    status: 'ACTIVE',
    metadata: { role: 'db' },
  });
};
