/** Installs pyvmomi, and builds vcsim from Debian's sources into the cache. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cache } from '../../cli/guest/cache.ts';
import { requirePackages } from './remote/packages.ts';

const source = join(import.meta.dirname, 'esx/vcsim.go');
const version = createHash('sha256').update(readFileSync(source)).digest('hex').slice(0, 16);
export const vcsimProgram = join(cache, '..', `vcsim-${version}`);

export const install = async (): Promise<void> => {
  requirePackages('golang-go', 'golang-github-vmware-govmomi-dev', 'python3-pyvmomi');
  if (existsSync(vcsimProgram)) return;
  const env = { ...process.env, GO111MODULE: 'off', GOPATH: '/usr/share/gocode', CGO_ENABLED: '0' };
  execFileSync('go', ['build', '-o', vcsimProgram, source], { env, stdio: 'inherit' });
};
