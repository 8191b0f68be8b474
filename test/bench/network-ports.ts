/** The time to create a port through the API, in a network with few ports and in one with many. */
import type { Cloud } from './cloud.ts';
import { quantile } from './times.ts';

const bulkSize = 50;

/** Each size has its own project and network. Samples alternate between them, so both see the same machine load. */
export const measurePortCreation = async (cloud: Pick<Cloud, 'url' | 'token'>, tiny = false) => {
  const send = async (method: string, path: string, body: unknown) => {
    const answer = await fetch(new URL(`/network/v2.0${path}`, cloud.url), {
      method,
      headers: { 'x-auth-token': cloud.token, 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${await answer.text()}`);
    return answer.json();
  };
  const fill = async (count: number) => {
    const project_id = `bench-${count}`;
    await send('PUT', `/quotas/${project_id}`, { quota: { port: -1 } });
    const { network } = await send('POST', '/networks', { network: { project_id } });
    const port = { project_id, network_id: network.id };
    await send('POST', '/subnets', { subnet: { ...port, ip_version: 4, cidr: '10.8.0.0/16' } });
    for (let made = 0; made < count; made += bulkSize)
      await send('POST', '/ports', { ports: Array(Math.min(bulkSize, count - made)).fill(port) });
    return { count, port, timesMs: [] as number[] };
  };

  const sizes = [await fill(tiny ? 2 : 200), await fill(tiny ? 20 : 2_000)];
  for (let sample = 0; sample < (tiny ? 3 : 40); sample++)
    for (const { port, timesMs } of sizes) {
      const startMs = performance.now();
      await send('POST', '/ports', { port });
      timesMs.push(performance.now() - startMs);
    }
  const [few, many] = sizes.map(({ count, timesMs }) => ({ ports: count, medianMs: quantile(timesMs, 0.5) }));
  return { few, many, ratio: many.medianMs / few.medianMs };
};
