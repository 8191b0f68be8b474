/** All commands and their options. `npm run docs` generates the CLI reference from them. */

import { Command } from 'commander';
import manifest from '../package.json' with { type: 'json' };
import { adminCommands } from './command/admin.ts';
import { agentCommands } from './command/agent.ts';
import { configCommands } from './command/config.ts';
import { devCommands } from './command/dev.ts';
import { eventCommands } from './command/event.ts';
import { flavorCommands } from './command/flavor.ts';
import { healthCommands } from './command/health.ts';
import { hostCommands } from './command/host.ts';
import { identityCommands } from './command/identity.ts';
import { imageCommands } from './command/image.ts';
import { inviteCommands } from './command/invite.ts';
import { keypairCommands } from './command/keypair.ts';
import { layoutCommands } from './command/layout.ts';
import { objectCommands } from './command/object.ts';
import { quotaCommands } from './command/quota.ts';
import { repairCommands } from './command/repair.ts';
import { serverCommands } from './command/server.ts';
import { volumeCommands } from './command/volume.ts';

export const program = new Command('shoal')
  .description('The cloud that needs no control plane')
  .version(manifest.version, '--version', 'print the version')
  .option('--cloud <name>', 'entry of clouds.yaml (default: OS_CLOUD, else "shoal")')
  .option('--output <format>', 'table or json', 'table')
  // What stands behind a verb is the verb's own.
  .enablePositionalOptions()
  .configureHelp({ showGlobalOptions: true })
  .exitOverride();

for (const add of [
  agentCommands,
  inviteCommands,
  hostCommands,
  healthCommands,
  adminCommands,
  configCommands,
  layoutCommands,
  repairCommands,
  eventCommands,
  objectCommands,
  imageCommands,
  serverCommands,
  flavorCommands,
  keypairCommands,
  quotaCommands,
  volumeCommands,
  identityCommands,
  devCommands,
])
  add(program);
