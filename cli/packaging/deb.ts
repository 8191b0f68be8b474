/** Builds the Debian package for this machine's architecture. `DPKG_DEB_COMPRESSOR_TYPE` and `_LEVEL` choose the compression. */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempDisposableSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };
import { systemPackages } from '../system-packages.ts';
import { stage } from './stage.ts';

/** What Node and the native modules link against. */
const libraries = ['libc6 (>= 2.35)', 'libstdc++6', 'libatomic1'];

const output = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: 'utf8' }).trim();

const controlFile = (architecture: string, sizeKiB: number): string => `Package: shoal
Version: ${manifest.version}
Architecture: ${architecture}
Maintainer: The shoal project
Section: admin
Priority: optional
Installed-Size: ${sizeKiB}
Depends: ${[...libraries, ...Object.keys(systemPackages.runtime)].join(', ')}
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
  process.umask(0o022);
  using work = mkdtempDisposableSync(join(tmpdir(), 'shoal-deb-'));
  const root = join(work.path, 'root');
  const home = join(root, 'usr/lib/shoal');
  stage(home);
  rmSync(join(home, 'install.sh'));
  for (const folder of ['usr/bin', 'usr/share/doc/shoal']) mkdirSync(join(root, folder), { recursive: true });
  renameSync(join(home, 'LICENSE'), join(root, 'usr/share/doc/shoal/copyright'));
  symlinkSync('../lib/shoal/dist/cli/packaging/shoal', join(root, 'usr/bin/shoal'));
  cpSync(join(import.meta.dirname, 'systemd'), join(root, 'lib/systemd/system'), { recursive: true });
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
  writeFileSync(join(root, 'DEBIAN/control'), controlFile(architecture, sizeKiB));
  output('chmod', '-R', 'go=rX', root);
  const path = resolve(file ?? `shoal_${manifest.version}_${architecture}.deb`);
  output('dpkg-deb', '--root-owner-group', '--build', root, path);
  return path;
};
