/** Remote consoles. The older calls for the same thing are server actions. */
import { Type } from 'typebox';
import { computeRoute, Strict } from './schema.ts';

const Word = Type.String({ maxLength: 32 });

export const consoleRoutes = {
  createRemoteConsole: computeRoute({
    name: 'createRemoteConsole',
    method: 'POST',
    path: '/v2.1/servers/:serverId/remote-consoles',
    since: 6,
    policy: 'member',
    body: Type.Object({ remote_console: Type.Object({ protocol: Word, type: Word }, Strict) }, Strict),
    status: 200,
  }),
} as const;
