/** shoal backup: copies of the cloud at a target outside it. */
import type { Command } from 'commander';

export const backupCommands = (program: Command): void => {
  program.command('backup').description('back the cloud up to a bucket or a directory, and restore from it');
};
