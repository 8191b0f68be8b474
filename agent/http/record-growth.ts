/** The requests that tenants may not make while the disks that hold records are full. A new route is among them by default. */
import type { Route } from '../../proto/rest/route.ts';

/**
 * Logging in, reaching a server, volume or saved file, and the steps before a deletion, such as detaching, unlocking and disabling.
 * They change a record that exists. Those actions that store data check for room themselves.
 */
const wayOut =
  /^(issue|actOn|update(?!Object$)|remove|cancel|get\w+File$|set\w+RewindPolicy$|(changePassword|attachVolume|createAttachment|createRemoteConsole)$)/;

export const addsRecords = ({ method, name, policy }: Route): boolean =>
  ['POST', 'PUT', 'PATCH', 'COPY'].includes(method) && policy !== 'admin' && !wayOut.test(name);
