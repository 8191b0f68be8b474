/** Types lines into a real shell, presses Tab, and checks what the shell offers. */
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../e2e/cloud.ts';
import { runInProcess } from './in-process.ts';

/** What is typed, and the line after one Tab. The folder holds `disk.qcow2` and the script. */
const completions = {
  'shoal secu': 'shoal security-group',
  'shoal --output json --cloud server floating-ip at':
    'shoal --output json --cloud server floating-ip attach',
  'shoal volume snapshot cr': 'shoal volume snapshot create',
  'shoal server create list --fla': 'shoal server create list --flavor',
  'shoal server list --output j': 'shoal server list --output json',
  'shoal server list --output=j': 'shoal server list --output=json',
  'shoal image set x --visibility co': 'shoal image set x --visibility community',
  'shoal image create x --file di': 'shoal image create x --file disk.qcow2',
  'shoal launch di': 'shoal launch disk.qcow2',
  'shoal completion f': 'shoal completion fish',
  'shoal server show di': 'shoal server show di',
  'shoal server ssh web -- --log': 'shoal server ssh web -- --log',
};

const shells = {
  bash: ['bash --norc', 'source ./script; shoal() { echo "shoal $*" >> lines; }'],
  zsh: [
    'zsh -f',
    'cp script _shoal; fpath+=$PWD; autoload -U compinit; compinit -u -D; shoal() { echo "shoal $*" >> lines; }',
  ],
  fish: ['fish --no-config', 'source ./script; function shoal; echo "shoal $argv" >> lines; end'],
};

export const checkCompletion = async (t, shell) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-completion-'));
  const [program, setUp] = shells[shell];
  const keys = [setUp, ...Object.keys(completions).map((line) => `${line}\t`), 'exit', ''].join('\n');
  const files = { script: (await runInProcess(['completion', shell])).out, 'disk.qcow2': '', keys };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder.path, name), text);
  // `script` gives the shell a terminal.
  const typing = `script -qec '${program}' /dev/null < keys >&2; cat lines`;
  const { out, err } = await run('sh', ['-c', typing], { HOME: folder.path, TERM: 'xterm' }, folder.path);
  t.deepEqual(out.trim().split('\n'), Object.values(completions), err);
};
