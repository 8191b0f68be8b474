import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { openLxc } from '../../agent/hypervisor/lxc/driver.ts';
import { mountPoint, rootIdOf, withRoot } from '../../agent/hypervisor/lxc/root-disk.ts';
import type { MachineDriver } from '../../agent/hypervisor/port.ts';
import { run } from '../../cli/guest/run.ts';
import { proveHypervisor, specOf } from '../conform/hypervisor.ts';
import { diskOf, type SmallDisk } from '../small-disk.ts';
import { until } from '../until.ts';
import { guestFor } from './guests.ts';
import { proveFailingTrial, proveLocalDriver } from './local-checks.ts';
import { localSubject } from './local-subject.ts';
import { scratchFolder } from './remote/test-host.ts';

const subject = await localSubject(openLxc, { baseFile: await guestFor('lxc'), baseFormat: 'raw' });
await proveHypervisor('lxc', subject);
proveLocalDriver('lxc', subject);
proveFailingTrial('lxc', 'openLxc', 'lxc-start');

interface Container {
  readonly driver: MachineDriver;
  readonly id: string;
  readonly folder: string;
}

/** `script` runs in an empty folder, and writes an archive to $1. $0 is the test guest's. */
const defineArchive = async (
  t: ExecutionContext,
  script: string,
  root = scratchFolder(),
): Promise<Container> => {
  const id = randomUUID();
  const [files, archive] = [join(root, 'files'), join(root, 'archive')];
  const driver = await subject.open(join(root, 'machines'));
  t.teardown(async () => {
    await driver.destroy(id);
    await driver.close();
    rmSync(root, { recursive: true });
  });
  mkdirSync(files);
  await run('fakeroot', ['sh', '-ec', script, subject.baseFile, archive], { cwd: files });
  const spec = specOf(id, archive, 'guest');
  Object.assign(spec.disks[0].source, { baseFormat: 'raw' });
  await driver.define({ ...spec, nics: [] }, AbortSignal.any([]));
  return { driver, id, folder: join(root, 'machines', id) };
};

const bootArchive = async (t: ExecutionContext, script: string, printed?: RegExp): Promise<unknown> => {
  const { driver, id } = await defineArchive(t, script);
  await driver.setPower(id, 'running');
  if (!printed) return driver.power(id);
  const log = async (): Promise<string> =>
    Buffer.from((await driver.readConsole?.(id, 10_000)) ?? []).toString();
  return until("the guest's output", async () => printed.exec((await log()).replaceAll(id, 'ID'))?.[1]);
};
const withDevices = 'mkdir -p jail/dev; mknod jail/dev/random c 1 8; mknod jail/dev/disk b 8 0';

test.serial('lxc: device nodes are left out wherever the archive has them', async (t) => {
  t.is(await bootArchive(t, `${withDevices}; bsdtar -cPf "$1" -s ,^,/, jail "@$0"`), 'running');
});

test.serial('lxc: an archive that is cut short is refused, also after a device node', async (t) => {
  await t.throwsAsync(
    bootArchive(t, `${withDevices}; bsdtar -cf "$1" jail "@$0"; truncate -s 1000000 "$1"`),
    {
      message: /Cannot unpack the root archive.*truncated/i,
    },
  );
});

/** For `bootArchive`: the test guest with the folder's files, and with an init that prints what `words` expand to. */
const printing = (
  words: string,
): string => `mkdir ../guest; bsdtar -xf "$0" -C ../guest; rm ../guest/sbin/init
  printf '#!/bin/sh\\necho "<%s>"; exec sleep 1000\\n' '${words}' > ../guest/sbin/init; chmod +x ../guest/sbin/init
  tar --format=pax -cf "$1" . -C ../guest .`;
const answer = /<(.*)>/;

test.serial(
  'lxc: names that are not UTF-8 and attributes that a container cannot have do not stop it',
  async (t) => {
    const files = `echo kept > "$(printf 'caf\\351')"; ln -s caf* link`;
    for (const name of ['trusted.overlay.opaque', 'com.apple.provenance']) {
      const script = `${files}; ${printing('$(cat /link)')} --pax-option=SCHILY.xattr.${name}:=y`;
      t.is(await bootArchive(t, script, answer), 'kept');
    }
  },
);

test.serial("lxc: a container has /dev/shm, and not the host's name, whatever its init does", async (t) => {
  t.is(await bootArchive(t, printing('$(hostname) $(stat -c %a /dev/shm)'), answer), 'ID 1777');
});

test.serial("lxc: a container does not get the agent's umask", async (t) => {
  const before = process.umask(0o077);
  t.teardown(() => void process.umask(before));
  t.is(await bootArchive(t, printing('$(umask)'), answer), '0022');
});

for (const [what, script, message] of [
  ['no init', 'mkdir dev proc sys', /: No such file or directory - Failed to exec "\/sbin\/init"$/],
  ['a file in place of a mount point', 'mkdir dev proc sys; : > config-drive', /config-drive/],
] as const)
  test.serial(`lxc: a start that fails for ${what} says so`, async (t) => {
    await t.throwsAsync(bootArchive(t, `${script}; bsdtar -cf "$1" .`), { message });
  });

/** 45 folders with names of over 200 bytes, which is more than one path can hold. `then` runs in the last. */
const nested = (then: string): string =>
  `bash -ec 'for i in {1..45}; do mkdir ${'n'.repeat(200)}$i; cd n*; done; ${then}'`;

test.serial('lxc: a path of more than 4,096 bytes does not stop it', async (t) => {
  const files = nested('echo kept > file; ln -s file link; chown -h 1000 . link');
  const script = `${printing('$(while cd -P nn*; do :; done 2>&-; cat link)')}
    mkdir ../deep; cd ../deep; ${files}; bsdtar -rf "$1" .; rm -r n*`;
  t.is(await bootArchive(t, script, answer), 'kept');
});

test.serial('lxc: a folder with too long a path does not give its owner to another', async (t) => {
  const tail = `${'m'.repeat(33)}/etc`;
  const script = `mkdir -p ${tail}; ${printing(`$(stat -c %u /${tail})`)}
    tar --format=pax -rf "$1" --owner=1000 --transform='s,^,${`${'n'.repeat(202)}/`.repeat(20)},' ${tail}`;
  t.is(await bootArchive(t, script, answer), '0');
});

/** Each makes `x`. */
const nodeKinds = {
  file: 'echo kept > x',
  folder: 'mkdir x',
  'symbolic link': 'ln -s target x',
  'hard link': 'echo kept > y; ln y x',
  fifo: 'mkfifo x',
};
const inRoot = ({ folder }: Container, script: string): Promise<string> => {
  const [program, ...words] = withRoot(`cd ${mountPoint}/root; ${script}`);
  return run(program, words, { cwd: folder });
};
const filesIn = async (container: Container): Promise<string[]> => {
  const rootId = await rootIdOf(container.folder);
  const lines = await inRoot(container, `find . -mindepth 1 -printf '%U %y %m %n %l %d %f\\n'`);
  return lines
    .trim()
    .replace(/^\d+/gm, (uid) => `${Number(uid) - rootId}`)
    .split('\n')
    .sort();
};

for (const [kind, make] of Object.entries(nodeKinds))
  test.serial(
    `lxc: a snapshot of a ${kind} at the limit of a path fails, or unpacks as it was`,
    async (t) => {
      const source = await defineArchive(t, 'bsdtar -cf "$1" .');
      const rootId = await rootIdOf(source.folder);
      for (const length of [4_000, 4_094, 4_095, 4_096, 4_097, 4_098, 4_099]) {
        // With "./" in front and "/x" behind, the path has that length.
        const steps = [...Array(19).fill('n'.repeat(202)), 'm'.repeat(length - 4 - 19 * 203)];
        const descend = steps.map((step) => `mkdir ${step}; chown ${rootId} ${step}; cd ${step}`).join('; ');
        await inRoot(
          source,
          `rm -rf ./*; touch x; chown ${rootId} x; ${descend}; ${make}; chown -h ${rootId + 1000} *`,
        );
        const archive = join(source.folder, '../snapshot');
        const failure = await writeFile(
          archive,
          source.driver.exportDisk(source.id, 'root', AbortSignal.any([])),
        ).catch((error) => error);
        if (failure) {
          t.regex(failure.message, /4,096 bytes or more/);
          // For a plain file, only its folder counts.
          t.true(length - (kind === 'file' ? 2 : 0) >= 4_096, `${length}`);
        } else
          t.deepEqual(
            await filesIn(await defineArchive(t, `cp ${archive} "$1"`)),
            await filesIn(source),
            `${length}`,
          );
      }
    },
  );

test.serial('lxc: a long name does not push the reason out of an error', async (t) => {
  await t.throwsAsync(bootArchive(t, `: > a; tar -cf "$1" --transform=s,a,${'n'.repeat(900)}, a`), {
    message: /File name too long/,
  });
});

/** Its init runs `last` when /end appears. */
const endingWith = (last: string): string =>
  printing(`$(until [ -e /end ]; do sleep 0.1; done)"; ${last}; echo "`);
const rootOf = ({ folder }: Container): string =>
  `/proc/${Number(readFileSync(join(folder, 'pid')))}/root/run/shoal-lxc/root`;

for (const [what, last, power] of [
  ['powers off', 'poweroff -nf', 'off'],
  ['exits with 0', 'exit 0', 'off'],
  ['exits with an error', 'exit 3', 'stopped'],
  ['is killed', 'ulimit -t 1; while :; do :; done', 'stopped'],
] as const)
  test.serial(`lxc: a container whose init ${what} is ${power}, also under an open console`, async (t) => {
    for (const hasConsole of [false, true]) {
      const container = await defineArchive(t, endingWith(last));
      const { driver, id } = container;
      await driver.setPower(id, 'running');
      if (hasConsole) {
        const serial = await driver.openConsole(id, 'serial');
        let text = '';
        serial.on('data', (bytes) => (text += bytes));
        await until('the echo', () => text.includes('typed') || void serial.write('typed\n'));
      }
      await run('touch', [join(rootOf(container), 'end')]);
      await until('its end', async () => (await driver.power(id)) !== 'running');
      t.is(await driver.power(id), power);
    }
  });

/** The ways in which a root gets errors. Each leaves the container running. */
const damages: Record<string, (container: Container, disk: SmallDisk) => Promise<unknown>> = {
  async 'a lost inode'(container) {
    await run('debugfs', ['-w', '-R', 'clri /file', join(container.folder, 'root.ext4')]);
    await container.driver.setPower(container.id, 'running');
    await run('cat', [join(rootOf(container), 'file')]).catch(() => undefined);
  },
  async "a host's disk that was full"(container, disk) {
    await container.driver.setPower(container.id, 'running');
    await disk.fill();
    const write = 'for i in $(seq 200); do mkdir "$0/$i"; done; sync -f "$0"; mkdir "$0/last"; sync -f "$0"';
    await run('sh', ['-c', write, rootOf(container)]).catch(() => undefined);
    await disk.makeRoom();
  },
};

for (const [cause, damage] of Object.entries(damages))
  test.serial(
    `lxc: errors in the root after ${cause} are reported, and repaired at the next start`,
    async (t) => {
      const disk = await diskOf(256);
      t.teardown(() => disk[Symbol.asyncDispose]());
      const script = `echo lost > file; ${printing('')}`;
      const container = await defineArchive(t, script, mkdtempSync(join(disk.path, 'root-')));
      const { driver, id, folder } = container;
      await damage(container, disk);
      const found = await until('the report', async () => (await driver.lostFiles?.(id))?.[0]);
      t.deepEqual(found, { id, path: join(folder, 'root.ext4'), isDisk: true, hasErrors: true });

      await driver.setPower(id, 'stopped');
      await driver.setPower(id, 'running');
      t.deepEqual(await driver.lostFiles?.(id), []);
      await t.notThrowsAsync(run('chmod', ['755', rootOf(container)]));
      await t.notThrowsAsync(Array.fromAsync(driver.exportDisk(id, 'root', AbortSignal.any([]))));
    },
  );
