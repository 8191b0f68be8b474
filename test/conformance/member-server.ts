/** Builds `member-server.go` into the cache. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { cache } from '../../cli/guest/cache.ts';

export const buildMemberServer = (): string => {
  const program = join(cache, '..', 'member-server');
  const source = join(import.meta.dirname, 'member-server.go');
  const env = { ...process.env, CGO_ENABLED: '0' };
  execFileSync('go', ['build', '-ldflags=-s -w', '-o', program, source], { env, stdio: 'inherit' });
  return program;
};
