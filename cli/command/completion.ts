/** shoal completion bash|zsh|fish. */
import { Argument, type Command } from 'commander';
import { scripts } from '../completion/scripts.ts';
import { placesOf } from '../completion/tree.ts';

export const completionCommand = (program: Command): void => {
  program
    .command('completion')
    .description("print a script that completes shoal's commands and options in a shell")
    .addArgument(new Argument('<shell>', 'the shell').choices(Object.keys(scripts)))
    .action((shell: keyof typeof scripts) => void process.stdout.write(scripts[shell](placesOf(program))));
};
