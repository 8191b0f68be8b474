/** The laws that judge each version of a server's record, and a client whom the server's own work overtakes. */
import { stuck } from '../../../../agent/compute/move/mover.ts';
import type { Server } from '../../../../agent/compute/record/server.ts';
import {
  type ActionName,
  type Rule,
  refusalOf,
  rules,
} from '../../../../agent/compute/record/state-table.ts';
import { secondMs } from '../../../../proto/units.ts';
import { type Cloud, check } from '../cloud.ts';
import { runsOn } from '../guests.ts';
import { isOk } from '../site.ts';
import { recordOf, send } from './clients.ts';
import { requests } from './requests.ts';

interface Records {
  /** While a client hurries: what was written since it has last looked. */
  versions?: Server[];
  isNextLate?: boolean;
}

/** While a client hurries, a change returns this late, so the client sees each version before its host goes on. */
const returnMs = 300;
const lateMs = 3 * secondMs;

/** The law True status: a maintenance says only of a server that does not run that it may stay. Call it before the agents start. */
export const watchRecords = (cloud: Cloud): Records => {
  const records: Records = {};
  const runOf = (id: string) => {
    const box = cloud.boxes.find((each) => runsOn(each, id));
    return box && `${box.hostId} ${cloud.boots.get(id)}`;
  };
  /** Only if its guest ran both before and after this version was written. */
  const judge = (server: Server, run: string | undefined): void => {
    const { id, host, vmState, taskState, wanted, mode } = server;
    if (!run?.startsWith(`${host} `) || run !== runOf(id) || stuck(server, '').state !== 'staying') return;
    const state = JSON.stringify({ vmState, taskState, wanted, mode });
    cloud.world.fail(new Error(`True status: server ${id} is said not to run, and does: ${state}`));
  };
  cloud.onAgent.push(({ agent, runtime }) => {
    const { table } = agent.declaredTables().find(({ schema }) => schema.name === 'server');
    const { change } = table;
    table.change = async (projectId, id, ...more) => {
      const { isNextLate } = records;
      records.isNextLate = false;
      if (isNextLate) await runtime.timers.sleep(lateMs);
      const run = runOf(id);
      const after = await change(projectId, id, ...more);
      if (after) judge(after, run);
      if (after && records.versions?.push(after)) await runtime.timers.sleep(returnMs);
      return after;
    };
  });
  return records;
};

const tasks = Object.keys(requests).filter(
  (name) => name !== 'delete' && (rules[name] as Rule | undefined)?.isTask,
) as ActionName[];
const allows = (server: Server, name: ActionName): boolean =>
  !refusalOf(server, name, { isAdmin: true, host: server.host ? 'up' : 'none' });

/**
 * The law True refusal, while nothing fails. A lone client sends each task as soon as the last has ended, and its write comes late.
 * If every version of the record allows the task, a 409 must have a cause that lasts.
 */
export const hurry = async (run, records: Records, count: number, comeToRest): Promise<void> => {
  const { cloud, random } = run;
  const server = random.pick(run.servers);
  for (let sent = 0; sent < count; sent += 1) {
    let record: Server | undefined;
    do {
      await cloud.sleep(returnMs / 3);
      records.versions = [];
      record = await recordOf(run, server);
    } while (record?.taskState);
    const allowed = record ? tasks.filter((name) => allows(record, name)) : [];
    if (allowed.length === 0) {
      await comeToRest();
      continue;
    }
    const name = random.pick(allowed);
    records.isNextLate = true;
    const answer = await send(run, server, name);
    const own = records.versions.filter(({ id }) => id === server.id);
    if (answer.status !== 409 || !own.every((version) => allows(version, name))) continue;
    await comeToRest();
    const again = await send(run, server, name, answer.drawn);
    check(!isOk(again), 'True refusal', `${name} works only when it is repeated: ${answer.text}`);
  }
  Object.assign(records, { versions: undefined, isNextLate: false });
  await comeToRest();
};
