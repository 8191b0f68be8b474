/** Runs the commands of the operator's manual as written, on machines that are named and numbered as in its examples. */
import { randomBytes } from 'node:crypto';
import { copyFileSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stage } from '../../cli/packaging/stage.ts';
import { openPage } from '../docs/outputs.ts';
import { startLan } from './lan.ts';

/**
 * Each machine has its own name, /var/lib, /mnt and /opt, which are in `home`. All share /mnt/backups. Its commands
 * start in a folder with the release.
 */
const startNode = async (plugIn, work, name, home = mkdtempSync(join(work, `${name}-`))) => {
  const path = `PATH=${home}/bin:${process.env.PATH}`;
  const machine = await plugIn(`192.0.2.${name.at(-1)}`, [
    path,
    `HOME=${home}`,
    `BIN=${home}/bin`,
    `PREFIX=${home}/opt`,
  ]);
  for (const folder of ['bin', 'lib', 'mnt/backups', '../backups'])
    mkdirSync(join(home, folder), { recursive: true });
  copyFileSync(join(import.meta.dirname, 'systemctl'), join(home, 'bin/systemctl'));
  await machine.sh(`hostname ${name}; mount --bind ~/lib /var/lib; mount --bind ~/mnt /mnt
    mount --bind ${work}/backups /mnt/backups`);
  return { ...machine, home, sh: (commands) => machine.sh(`cd ${work}/release\n${commands}`) };
};

export const openManual = async (t) => {
  const work = mkdtempSync(join(tmpdir(), 'shoal-manual-'));
  t.teardown(() => rmSync(work, { recursive: true }));
  stage(join(work, 'release'));
  const plugIn = await startLan(t);
  const nodes = new Map();
  const node = (name) => {
    if (!nodes.has(name)) nodes.set(name, startNode(plugIn, work, name));
    return nodes.get(name);
  };
  const on = async (name, commands) => (await node(name)).sh(commands);
  t.teardown(() => {
    if (t.passed) return;
    for (const file of globSync(['*/agent.log', '*/lib/shoal/agent.log'], { cwd: work }))
      t.log(file, readFileSync(join(work, file), 'utf8').slice(-1_000));
  });
  const objects = [];
  const pages = new Map();
  /** By its path from docs/operate/. */
  const page = (name) => {
    if (!pages.has(name)) pages.set(name, openPage(t, join('docs/operate', `${name}.md`)));
    return pages.get(name);
  };
  let token = '';

  /**
   * Runs a section, each part on the host that its comment names. `hosts` says who a comment such as "every other
   * host" means. Returns what the commands printed.
   */
  const follow = async (name, heading, hosts = {}, adapt = (commands) => commands) => {
    const { sections, watch } = page(name);
    const printed = [];
    for (const part of adapt(sections.get(heading)).split(/^(?=# On )/m)) {
      const who = /^# On (.*)/.exec(part)?.[1] ?? 'any host';
      const names = hosts[who] ?? [who === 'any host' ? 'node1' : who];
      const runOn = (host) => watch((commands) => on(host, commands))(part.replace('TOKEN', token));
      const outputs = await Promise.all(names.map(runOn));
      if (outputs[0] && /shoal invite|--init/.test(part)) token = outputs[0].split(/\s/).at(-1);
      printed.push(...outputs);
    }
    t.log(`${name}.md: ${heading}, at ${Math.round(process.uptime())} s`);
    return printed.join('\n');
  };

  return {
    work,
    node,
    on,
    page,
    follow,
    /** Follows a section that only looks at the cluster, again while its output differs from the page's. */
    look: (name, heading, ...rest) => page(name).settle(heading, () => follow(name, heading, ...rest)),
    /** Stores a small object, which lives in a row, and one that has chunks. */
    async store(name) {
      for (const bytes of [1_000, 300_000]) {
        const file = join(work, `object-${objects.length}`);
        writeFileSync(file, randomBytes(bytes));
        await on(name, `shoal object put box ${file} ${objects.length}`);
        objects.push(file);
      }
    },
    /** The cluster is green with exactly these hosts, and returns every stored object. */
    async check(names, through = names[0]) {
      t.regex(await on(through, 'shoal health --wait 240'), /^green/);
      const hosts = JSON.parse(await on(through, 'shoal host list --output json'));
      t.deepEqual(
        hosts.map(({ name }) => name),
        names,
      );
      await on(through, objects.map((file, at) => `shoal object get box ${at} - | cmp - ${file}`).join('\n'));
    },
    /** Ends all its processes at once, and resolves with a function that boots it again. Unsynced writes survive. */
    async cutPower(name) {
      const { stop, home } = await node(name);
      await stop();
      return () => {
        nodes.set(name, startNode(plugIn, work, name, home));
        return on(name, 'systemctl start shoal');
      };
    },
    /** Ends all its processes at once. The next use of the name gets an empty machine. */
    async destroy(name) {
      await (await node(name)).stop();
      nodes.delete(name);
    },
  };
};

/** Follows the first example of the installation guide. */
export const installCluster = async (manual, { hasLan = false } = {}) => {
  await manual.follow(
    'install',
    'Installing a cluster',
    {
      'the first host': ['node1'],
      'every other host, in any order or all at once': ['node2', 'node3'],
    },
    (commands) => (hasLan ? commands : commands.replace(/ --lan \S+/, '')),
  );
  await manual.store('node1');
};
