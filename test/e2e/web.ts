/** Web servers in guests, seen from outside the cloud. */
import { until } from '../until.ts';

/** A script that serves the server's name over HTTP on these ports. */
export const webServer = (...ports) =>
  `#!/bin/sh\nmkdir /www; hostname >/www/index.html\n${ports.map((port) => `httpd -p ${port} -h /www\n`).join('')}`;

/** The answer of a web server on a new connection. */
export const visit = async (address, port) => {
  const options = { headers: { connection: 'close' }, signal: AbortSignal.timeout(10_000) };
  return (await (await fetch(`http://${address}:${port}/`, options)).text()).trim();
};

/** Waits until ten connections in a row reach exactly these servers. */
export const spreadsOver = (address, port, names) =>
  until(`${address}:${port} leads to ${names}`, { catches: true }, async () => {
    const seen = new Set();
    for (let count = 0; count < 10; count++) seen.add(await visit(address, port));
    if ([...seen].sort().join() !== names.join()) throw new Error(`it leads to ${[...seen]}`);
    return true;
  });
