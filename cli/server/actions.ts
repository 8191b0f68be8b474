/** The everyday actions on a server: `shoal server start`, `stop`, `resize` and others. */
import type { Command } from 'commander';
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { findByNameOrId } from '../command/find.ts';
import { listImages } from '../command/image.ts';
import { online, settingsOf } from '../command/options.ts';
import { type Wait, waitOption, waitUntil } from '../command/wait.ts';
import { printOne } from '../output.ts';
import { callCompute, listFlavors } from './compute-api.ts';
import { listServers } from './servers.ts';

interface Options {
  readonly wait?: Wait;
  readonly hard?: true;
  readonly image?: string;
  readonly flavor?: string;
  readonly name?: string;
}

interface Verb {
  readonly description: string;
  addOptions?(command: Command): void;
  body(options: Options, api: Client): object | Promise<object>;
}

const imageId = async (api: Client, wanted = ''): Promise<string> =>
  findByNameOrId('image', await listImages(api), wanted).id;

const plain = (action: string, description: string): Verb => ({
  description,
  body: () => ({ [action]: null }),
});

const verbs: Readonly<Record<string, Verb>> = {
  start: plain('os-start', 'start a stopped server'),
  stop: plain('os-stop', 'shut a server down'),
  reboot: {
    description: 'reboot a server',
    addOptions: (command) => command.option('--hard', 'cut the power instead of asking the guest'),
    body: ({ hard }) => ({ reboot: { type: hard ? 'HARD' : 'SOFT' } }),
  },
  suspend: plain('suspend', "save a server's memory to disk and stop it"),
  resume: plain('resume', 'continue a suspended server'),
  shelve: plain('shelve', 'stop a server and free its host'),
  unshelve: plain('unshelve', 'start a shelved server on any host'),
  resize: {
    description: 'restart a server with another flavor; then confirm or revert',
    addOptions: (command) => command.requiredOption('--flavor <flavor>', 'name or id'),
    body: async ({ flavor = '' }, api) => ({
      resize: { flavorRef: findByNameOrId('flavor', await listFlavors(api), flavor).id },
    }),
  },
  confirm: plain('confirmResize', 'keep the result of a resize or migration'),
  revert: plain('revertResize', 'undo a resize or migration'),
  rebuild: {
    description: "replace a server's own disks with an image; their data is lost",
    addOptions: (command) => command.requiredOption('--image <image>', 'name or id'),
    body: async ({ image }, api) => ({ rebuild: { imageRef: await imageId(api, image) } }),
  },
  rescue: {
    description: 'boot a server from an image, with its own disks attached',
    addOptions: (command) => command.option('--image <image>', "name or id (default: the server's image)"),
    body: async ({ image }, api) => ({
      rescue: image ? { rescue_image_ref: await imageId(api, image) } : null,
    }),
  },
  unrescue: plain('unrescue', 'boot a rescued server from its own disk again'),
  snapshot: {
    description: "save a server's root disk as an image",
    addOptions: (command) => command.requiredOption('--name <name>', 'of the new image'),
    body: ({ name }) => ({ createImage: { name } }),
  },
};

interface State {
  readonly server: {
    readonly status: string;
    readonly 'OS-EXT-STS:task_state': string | null;
    readonly fault?: { readonly message: string };
  };
}

const awaitTask = (api: Client, id: string, wait: Wait): Promise<void> =>
  waitUntil(wait, async () => {
    const { server } = await callCompute<State>(api, 'GET', `/servers/${id}`);
    const task = server['OS-EXT-STS:task_state'];
    if (task) return `the server's task is ${task}`;
    const { instanceActions } = await callCompute<{ instanceActions: { message: string | null }[] }>(
      api,
      'GET',
      `/servers/${id}/os-instance-actions?limit=1`,
    );
    if (!instanceActions[0]?.message && server.status !== 'ERROR' && server.status !== 'UNKNOWN')
      return undefined;
    throw new ShoalError(
      'CONFLICT',
      `The action failed, and the server is ${server.status}. ${server.fault?.message ?? ''}`.trim(),
    );
  });

export const actionCommands = (server: Command): void => {
  for (const [name, verb] of Object.entries(verbs)) {
    const command = online(server.command(`${name} <server>`).description(verb.description));
    verb.addOptions?.(command);
    command.addOption(waitOption('it is done')).action(async (wanted: string, options: Options) => {
      const { client, format } = settingsOf(command);
      const api = await client();
      const { id } = findByNameOrId('server', await listServers(api), wanted);
      const answer = await callCompute<{ image_id?: string } | null>(
        api,
        'POST',
        `/servers/${id}/action`,
        await verb.body(options, api),
      );
      if (options.wait !== undefined) await awaitTask(api, id, options.wait);
      if (answer?.image_id) printOne(format, answer);
    });
  }
};
