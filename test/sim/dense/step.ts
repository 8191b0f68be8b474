/** One action: its resources are drawn, its request is sent, and the answer and the cloud are compared with the model. */
import type { Prng } from '../prng.ts';
import { check } from '../whole/cloud.ts';
import { admin, isOk, isRefused } from '../whole/site.ts';
import { must, read } from '../whole/tenants.ts';
import type { Action } from './action.ts';
import { noteBoots } from './areas/machines.ts';
import { checkDisks } from './disks.ts';
import type { Doc } from './model.ts';
import { isNearQuota } from './quotas.ts';
import { checkReads } from './reads.ts';
import { changingCalls, send } from './routes.ts';
import { sendWrong } from './wrong.ts';

/** How often an id is another project's or of something deleted, the caller may only read, and a request is sent although the model expects a refusal. */
const [alienShare, readerShare, refusedShare] = [0.06, 0.02, 0.7];
/** How often other actions prepare the resource for the one that was drawn. */
const leadInShare = 0.6;

class NothingFits extends Error {
  kind?: string;
}

/** What an action or a law gets. `run` has what lasts: the cloud, the model, the observer and the counts. */
export const newTurn = (run, random: Prng, tenant, title: string, action?: Action) => {
  const { cloud, model } = run;
  const isAdmins = action?.isAdmins ?? changingCalls.get(title)?.[0].policy === 'admin';
  const isOwn = (doc: Doc) => (doc.$project ? doc.$project === tenant.id : !doc.$isFixed);
  const isUsable = (doc: Doc) =>
    model.kinds[doc.$kind].isSharedWith?.(doc, tenant.id, model) ||
    doc.$project === tenant.id ||
    (!doc.$project && !model.kinds[doc.$kind].isSharedWith);
  const oneOf = (docs: Doc[], kind?: string): Doc => {
    if (docs.length === 0) throw Object.assign(new NothingFits(), { kind });
    const doc = docs.includes(run.favourite) && random.chance(0.8) ? run.favourite : random.pick(docs);
    turn.touched.push(doc);
    return doc;
  };
  const orAlien =
    (isRight) =>
    (kind: string, fits = (_doc) => true) => {
      const others = isAdmins
        ? []
        : model.all(kind, (doc) => doc.$project && !doc.$isFixed && !isUsable(doc));
      const aliens = [
        ...others,
        ...(others.length > 0 && random.chance(0.7)
          ? []
          : model.deleted[kind].filter(({ id }) => !model.get(kind, id))),
      ];
      if (turn.alien || run.isPreparing || aliens.length === 0 || !random.chance(alienShare))
        return oneOf(
          model.all(kind, (doc) => isRight(doc) && fits(doc)),
          kind,
        );
      turn.alien = true;
      turn.alien = oneOf(aliens.filter(fits));
      return turn.alien;
    };
  const turn = {
    ...run,
    random,
    tenant,
    other: cloud.tenants.find((each) => each !== tenant),
    title,
    action,
    isAdmins,
    touched: [] as Doc[],
    /** The resource that makes the request wrong. */
    alien: undefined,
    /** One of the project's, and now and then an alien. Each of these ends the plan if there is none. */
    pick: orAlien(isOwn),
    /** The same, or one that is shared with the project. */
    use: orAlien(isUsable),
    own: (kind: string, fits = (_doc) => true) =>
      oneOf(
        model.all(kind, (doc) => isOwn(doc) && fits(doc)),
        kind,
      ),
    hasRoom: (kind: string) =>
      model.all(kind, (doc) => isOwn(doc) && !model.kinds[kind].isImplied?.(doc)).length <
      (model.kinds[kind].max ?? 2),
    /** Takes another action first, or afterwards. That one takes no further ones, and names `doc` where it can. */
    async take(other: Action, doc?: Doc, isPreparing = false): Promise<void> {
      if (!run.isAside)
        await step(
          newTurn(
            { ...run, isAside: true, isPreparing, favourite: doc },
            random.fork(),
            tenant,
            other.title,
            other,
          ),
          other.on === doc?.$kind ? doc : undefined,
        );
    },
    /** Tries to make one, also if the seed has switched that off. */
    async make(kind: string): Promise<void> {
      for (const maker of random.sample(run.reach.makersOf(kind), 1)) await turn.take(maker);
    },
    number: () => ++run.counter.value,
    name: () => `n-${turn.number()}`,
    flag: () => random.chance(0.5),
    /** At least one of the fields. A function gives its value only if it is chosen. */
    some(fields: object) {
      const entries = Object.entries(fields);
      return Object.fromEntries(
        random
          .sample(entries, 1 + random.int(entries.length))
          .map(([key, value]) => [key, typeof value === 'function' ? value() : value]),
      );
    },
    read: (path: string) => read(cloud, admin, path),
    must: (method: string, path: string, body?) => must(cloud, method, path, body),
    judge: (problem) => check(!problem, 'Model', `after ${title}: ${problem}`),
  };
  return turn;
};

const prepare = async (turn, focus?: Doc) => {
  const { action, model, random, reach } = turn;
  const mayLead = !turn.isAside && !turn.isPreparing;
  try {
    if (action.makes && !turn.hasRoom(action.makes)) return {};
    if (focus) turn.touched.push(focus);
    const doc = focus ?? (action.on && turn.pick(action.on));
    if (doc && mayLead && !turn.alien && random.chance(leadInShare))
      for (const title of model.kinds[doc.$kind].leadIn?.(doc, action, random) ?? [])
        await turn.take(reach.named(title), doc, true);
    // A deletion must then be refused, or take these along.
    if (action.ends && doc && mayLead && !turn.alien && random.chance(leadInShare))
      for (const maker of random.sample(reach.usersOf(doc.$kind), 2)) await turn.take(maker, doc);
    return { doc, plan: await action.plan(turn, doc) };
  } catch (thrown) {
    if (thrown instanceof NothingFits) {
      if (thrown.kind && mayLead && random.chance(leadInShare)) await turn.make(thrown.kind);
      return {};
    }
    // What a deleted resource names may be gone too.
    if (turn.alien && thrown instanceof TypeError) return {};
    throw thrown;
  }
};

/** Resolves with undefined if no request was sent, and otherwise with the resource if the tenant still has it. */
export const step = async (turn, focus?: Doc): Promise<{ doc?: Doc } | undefined> => {
  const { cloud, model, random, tenant, action, title } = turn;
  const { doc, plan } = await prepare(turn, focus);
  if (!plan || (plan.refused && !random.chance(refusedShare)) || !cloud.world.allows('operation'))
    return undefined;
  const asReader = !turn.isAdmins && !plan.by && !turn.isPreparing && random.chance(readerShare);
  const caller = plan.by ?? (turn.isAdmins ? admin : asReader ? tenant.reader : tenant.caller);
  const ids = plan.ids ?? [...(doc?.$path ?? (doc ? [doc.id] : [])), plan.at];
  const request = JSON.stringify([doc?.status, plan.query, plan.headers, plan.body]);
  cloud.operations++;
  if (!turn.alien && !asReader && !plan.refused && !turn.isPreparing)
    await sendWrong(turn, caller, ids, plan, doc);
  const answer = await send(turn, caller, ids, plan);
  const reason =
    (turn.alien &&
      `it names the ${turn.alien.$kind} ${turn.alien.id}, which is another project's or deleted`) ||
    (asReader && 'its caller may only read') ||
    ((plan.refused || action.isUnsupported) &&
      `the model forbids it${doc?.status ? ` in ${doc.status}` : ''}`);
  const told = `${title} ${JSON.stringify([ids, plan.query, plan.headers, plan.body]).slice(0, 500)} gets ${answer.status} ${answer.text.slice(0, 300)}`;
  // Deleting something once more may succeed, and changes nothing.
  const isRemoval = plan.unlinks || (action.ends && doc === turn.alien);
  const isRepeated = isRemoval && model.deleted[turn.alien?.$kind]?.includes(turn.alien);
  const isDone = isOk(answer) && !isRepeated;
  if (isOk(answer)) check(!reason || isRepeated, 'Model', `${told}, but ${reason}`);
  else {
    const isExcused = reason || plan.may?.test(answer.text) || isNearQuota(turn, answer);
    check(isExcused && (isRefused(answer) || answer.status === 501), 'Model', told);
  }
  if (isDone) await plan.effect?.(answer.json, answer);
  await turn.observer.settle(turn, turn.touched);
  noteBoots(turn);
  if (isDone) await plan.after?.(answer.json, answer);
  await checkDisks(turn);
  await action.area.probe?.(turn);
  const isLeft = doc && !turn.alien && model.all(doc.$kind).includes(doc);
  if (isLeft && random.chance(0.2)) await checkReads(turn, doc);
  turn.reach.count(action, turn.alien === doc ? undefined : doc, isDone || action.isUnsupported, request);
  if (isDone && plan.thenMakes) await turn.make(plan.thenMakes);
  return { doc: isLeft && (!doc.$project || doc.$project === tenant.id) ? doc : undefined };
};
