/** Remote consoles. The older calls for the same thing are server actions. */

import { Type } from 'typebox';
import { each, One, Str } from '../answer.ts';
import { call, Strict } from './schema.ts';

const Word = Type.String({ maxLength: 32 });

export const consoleRoutes = {
  createRemoteConsole: call('createRemoteConsole', 'POST /servers/:serverId/remote-consoles', 'member', {
    since: 6,
    body: Type.Object({ remote_console: Type.Object({ protocol: Word, type: Word }, Strict) }, Strict),
    answer: One('remote_console', Type.Object(each(Str, 'protocol', 'type', 'url'))),
  }),
} as const;
