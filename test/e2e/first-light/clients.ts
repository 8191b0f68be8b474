/** Debian's clients take seconds to start, so one process runs several commands. Their words are split at spaces. */
import { must, run } from '../cloud.ts';
import { cloud } from './cluster.ts';

/** Stops and throws at the first command that fails. */
const runEach = async (client: string, commands: string[], env = {}) => {
  const script = `import sys
from ${client}.shell import main
sys.exit(any(main(command.split()) for command in sys.argv[1:]))`;
  return must(client, await run('/usr/bin/python3', ['-c', script, ...commands], env, cloud.directory));
};

export const openstack = (host: string, ...commands: string[]) =>
  runEach('openstackclient', commands, { OS_CLIENT_CONFIG_FILE: 'clouds.yaml', OS_CLOUD: host });

export const swift = (...commands: string[]) =>
  runEach(
    'swiftclient',
    commands.map((command) => `swift ${command}`),
  );
