/** Installs sshd, and PowerShell from conda-forge into the cache unless `pwsh` is on PATH. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { findProgram } from '../../agent/hypervisor/program.ts';
import { cache } from '../../cli/guest/cache.ts';
import { requirePackages } from './remote/packages.ts';

const prefix = join(cache, '..', 'powershell');
export const pwshProgram = (await findProgram('pwsh')) ?? join(prefix, 'bin/pwsh');

export const install = async (): Promise<void> => {
  requirePackages('openssh-server');
  if (existsSync(pwshProgram)) return;
  if (!(await findProgram('micromamba')))
    throw new Error('Install PowerShell 7.3 or newer, or micromamba to fetch it');
  const args = ['create', '-qy', '-p', prefix, '-c', 'conda-forge', 'powershell=7.6.6'];
  execFileSync('micromamba', args, { stdio: ['ignore', 'ignore', 'inherit'] });
};
