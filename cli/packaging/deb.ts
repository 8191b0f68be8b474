/** Builds the Debian package for this machine's architecture. `DPKG_DEB_COMPRESSOR_TYPE` and `_LEVEL` choose the compression. */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { hostname, tmpdir, userInfo } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };
import { installPackages, systemPackages } from '../system-packages.ts';
import { sourceRoot } from './build.ts';
import { compileNative } from './compile-native.ts';
import { addDocuments, type Signature } from './deb-docs.ts';
import { stage } from './stage.ts';

/** What Node and the native modules link against, besides the `runtime` packages. */
const libraries = ['libc6 (>= 2.35)', 'libstdc++6 (>= 12)'];

const output = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: 'utf8' }).trim();

/** As Debian's tools do, it takes the maintainer from DEBFULLNAME and DEBEMAIL. Otherwise it is the last commit's author. */
const signatureOf = ({ DEBFULLNAME, DEBEMAIL }: NodeJS.ProcessEnv): Signature => {
  const { stdout } = spawnSync('git', ['-C', sourceRoot, 'log', '-1', '--format=%an%n%ae%n%cI'], {
    encoding: 'utf8',
  });
  const [name, address, date] = (stdout ?? '').split('\n');
  const { username } = userInfo();
  return {
    maintainer: `${DEBFULLNAME || name || username} <${DEBEMAIL || address || `${username}@${hostname()}`}>`,
    date: date ? new Date(date) : new Date(),
  };
};

/** Libraries bring their own commands, which shoal does not run, and binaries with symbols or for another C library. */
const tidyInstallation = (home: string): void => {
  for (const entry of readdirSync(home, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (!entry.isFile()) continue;
    if (/^\.(eslintrc|npmignore|git)|\.musl\.node$/.test(entry.name)) {
      rmSync(path);
      continue;
    }
    const bytes = readFileSync(path);
    const firstLine = bytes.toString('latin1', 0, 64).split('\n')[0] ?? '';
    const isNode = path === join(home, 'node_modules/node/bin/node');
    const isForNode = /^#!.*\bnode\b/.test(firstLine);
    if (isForNode) writeFileSync(path, bytes.fill('/', 0, 2));
    if (isNode || entry.name.endsWith('.node')) output('strip', '--strip-unneeded', path);
    chmodSync(path, isNode || (firstLine.startsWith('#!') && !isForNode) ? 0o755 : 0o644);
  }
};

const lintianOverrides = `# Node's own build, which includes zlib and Mbed TLS. Debian's Node is too old.
shoal: embedded-library mbedtls [usr/lib/shoal/node_modules/node/bin/node]
shoal: embedded-library zlib [usr/lib/shoal/node_modules/node/bin/node]
`;

const controlFile = (maintainer: string, architecture: string, sizeKiB: number): string => `Package: shoal
Version: ${manifest.version}
Architecture: ${architecture}
Maintainer: ${maintainer}
Section: admin
Priority: optional
Installed-Size: ${sizeKiB}
Depends: ${[...libraries, ...Object.keys(systemPackages.runtime)].join(', ')}
Suggests: clevis, guestfish, socat, tang-common, wireguard-go
Description: OpenStack-compatible cloud without a control plane
 The shoal agent and command, with their own copy of Node.js.
`;

const completionFiles = {
  bash: 'usr/share/bash-completion/completions/shoal',
  zsh: 'usr/share/zsh/vendor-completions/_shoal',
  fish: 'usr/share/fish/vendor_completions.d/shoal.fish',
};

/** Returns the path of the package. */
export const buildDeb = (file?: string): string => {
  const missing = installPackages({ binutils: 'strip', ...systemPackages.native }, console.error);
  if (missing.length > 0)
    throw new Error(`Cannot build the package. As root, run: apt-get install ${missing.join(' ')}`);
  if (!compileNative()) throw new Error('Cannot build the package without the native module');
  process.umask(0o022);
  const signature = signatureOf(process.env);
  using work = mkdtempDisposableSync(join(tmpdir(), 'shoal-deb-'));
  const root = join(work.path, 'root');
  const home = join(root, 'usr/lib/shoal');
  stage(home);
  // install.sh stays: with it, `shoal upgrade` installs this package on hosts that dpkg has not installed.
  rmSync(join(home, 'LICENSE'));
  tidyInstallation(home);
  addDocuments(root, signature);
  for (const folder of ['usr/bin', 'usr/share/lintian/overrides'])
    mkdirSync(join(root, folder), { recursive: true });
  writeFileSync(join(root, 'usr/share/lintian/overrides/shoal'), lintianOverrides);
  symlinkSync('../lib/shoal/dist/cli/packaging/shoal', join(root, 'usr/bin/shoal'));
  cpSync(join(import.meta.dirname, 'systemd'), join(root, 'lib/systemd/system'), { recursive: true });
  cpSync(join(import.meta.dirname, 'sysctl'), join(root, 'usr/lib/sysctl.d'), { recursive: true });
  cpSync(join(import.meta.dirname, 'prometheus'), join(root, 'usr/share/shoal'), { recursive: true });
  cpSync(join(import.meta.dirname, 'debian'), join(root, 'DEBIAN'), { recursive: true });
  for (const [shell, path] of Object.entries(completionFiles)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(
      join(root, path),
      `${output(process.execPath, join(home, 'cli/bin.js'), 'completion', shell)}\n`,
    );
  }

  const architecture = output('dpkg', '--print-architecture');
  const sizeKiB = Number.parseInt(output('du', '-sk', root), 10);
  writeFileSync(join(root, 'DEBIAN/control'), controlFile(signature.maintainer, architecture, sizeKiB));
  output('chmod', '-R', 'go=rX', root);
  const path = resolve(file ?? `shoal_${manifest.version}_${architecture}.deb`);
  output('dpkg-deb', '--root-owner-group', '--build', root, path);
  return path;
};
