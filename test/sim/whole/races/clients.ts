/** Clients that send overlapping requests to a few servers, and note each answer for `model.ts`. */
import { hasLocalDisks } from '../../../../agent/compute/record/disks.ts';
import { refusalOf, rules } from '../../../../agent/compute/record/state-table.ts';
import { secondMs } from '../../../../proto/units.ts';
import { check } from '../cloud.ts';
import { runsOn } from '../guests.ts';
import { admin, isOk, isRefused } from '../site.ts';
import { requests, serverPath, weightOf } from './requests.ts';

const requestsPerRound = 25;

/** A register of the project, through any agent. One that ends never answers. */
export const stored = async ({ cloud, projectId, random }, table: string, id: string) => {
  const look = () => {
    const tables = random.pick(cloud.site.boxes).agent?.declaredTables();
    const reading = tables?.find(({ schema }) => schema.name === table).table.get(projectId, id);
    const answer = reading?.then((record) => ({ record })).catch(() => {});
    return answer && Promise.race([answer, cloud.sleep(secondMs)]);
  };
  return (await cloud.until(`a read of ${table} ${id}`, look)).record;
};

export const recordOf = (run, { id }) => stored(run, 'server', id);

/** `repeated` is the `drawn` of an earlier answer. */
export const send = async (run, server, name: string, repeated?) => {
  const record = await recordOf(run, server);
  if (!record) return undefined;
  // No lease stops such a guest, so the manual has the admin make sure that it is off.
  if (name === 'evacuate' && hasLocalDisks(record) && run.cloud.boxes.some((box) => runsOn(box, server.id)))
    return undefined;
  const drawn = repeated ?? requests[name](run, record);
  const { method, path, url = serverPath(server.id) + path, body, ...effects } = drawn;
  const request = { name, ...effects, sentAt: ++run.ticks };
  run.cloud.operations++;
  const answer = await run.cloud.site.call(admin, method, url, body);
  check(answer.status < 500 || answer.status === 503, 'True success', `${name} has got ${answer.status}`);
  if (isOk(answer)) run.cloud.world.fault(`[${name}]`);
  const outcome = isOk(answer) ? 'done' : isRefused(answer) ? 'refused' : 'unknown';
  run.hasLostRequest ||= outcome === 'unknown';
  server.requests.push({
    ...request,
    answeredAt: ++run.ticks,
    outcome,
    requestId: answer.headers['x-openstack-request-id'],
    imageId: answer.json?.image_id,
  });
  return { ...answer, drawn };
};

/** Mostly a request that the server's state allows now. It may not any more when the request arrives. */
const drawName = async (run, server): Promise<string> => {
  const { random, cloud } = run;
  const record = await recordOf(run, server);
  const isUp = cloud.boxAt.get(record?.host)?.agent;
  const circumstances = { isAdmin: true, host: record?.host ? (isUp ? 'up' : 'down') : 'none' };
  const isCareful = record && random.chance(0.85);
  const names = Object.keys(requests).filter(
    (name) => !isCareful || !(name in rules) || !refusalOf(record, name, circumstances),
  );
  for (;;) {
    const name = random.pick(names);
    if (random.chance((name === 'delete' && isCareful ? 0.02 : weightOf(name, record)) / 3)) return name;
  }
};

export const sendRequests = async (run): Promise<void> => {
  const { random, cloud } = run;
  const sent = [];
  for (let count = 0; count < requestsPerRound; count += 1) {
    const server = random.pick(run.servers);
    sent.push(cloud.spawn(send(run, server, await drawName(run, server))));
    await cloud.sleep(random.exponential(random.pick([5, 300, 2_000, 3_000])));
  }
  await Promise.all(sent);
};
