/** The options that every noun takes, and what they lead to. They may stand before or after the noun. */
import type { Command } from 'commander';
import { ShoalError } from '../../proto/error.ts';
import type { Operator } from '../admin-socket.ts';
import { type Client, connect } from '../client.ts';
import { connectOperator } from '../operator.ts';
import type { Format } from '../output.ts';

export interface Settings {
  readonly format: Format;
  client(): Promise<Client>;
  /** For the operator API, which needs no login on a host. Connects at the first call. */
  readonly operator: Operator;
}

/** A leaf command that talks to a cloud. */
export const online = (command: Command): Command =>
  command
    .option('--data <dir>', 'data directory of a host or a dev cluster')
    .option('--cloud <name>', 'entry of clouds.yaml')
    .option('--output <format>', 'table or json');

export const settingsOf = (command: Command): Settings => {
  // The root's default for --output must not hide what was typed behind the verb.
  const options = { ...command.parent?.optsWithGlobals(), ...command.opts() } as {
    output?: string;
    data?: string;
    cloud?: string;
  };
  const output = options.output ?? 'table';
  if (output !== 'table' && output !== 'json')
    throw new ShoalError('BAD_REQUEST', `Cannot print as "${output}": --output takes table or json`);
  const choice = {
    ...(options.cloud !== undefined && { cloud: options.cloud }),
    ...(options.data !== undefined && { data: options.data }),
  };
  let connected: Operator | undefined;
  return {
    format: output,
    client: () => connect(choice),
    operator: {
      async call(line, ...rest) {
        connected ??= await connectOperator(choice);
        return connected.call(line, ...rest);
      },
    },
  };
};
