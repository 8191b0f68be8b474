import { execFileSync } from 'node:child_process';
import test from 'ava';
import { directoryCallsMax } from '../../agent/chunk/limits.ts';
import { agentEnv } from '../../cli/command/agent.ts';

test('thread pool: chunk files on a disk that hangs leave threads for other files', (t) => {
  t.true(Number(agentEnv().UV_THREADPOOL_SIZE) >= 2 * directoryCallsMax + 8);
  const program = new URL('./hanging-disk.ts', import.meta.url).pathname;
  const options = { env: agentEnv(), encoding: 'utf8', timeout: 60_000, killSignal: 'SIGKILL' };
  t.is(execFileSync(process.execPath, [program], options), 'synced while 200 reads hang\n');
});
