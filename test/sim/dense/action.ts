/** How an action is declared, and the actions that many kinds have in common. */
import type { Box } from '../whole/box.ts';
import type { Answer } from '../whole/http.ts';
import type { Caller } from '../whole/site.ts';
import { without } from './compare.ts';
import type { Doc, Kind } from './model.ts';
import type { Law } from './observer.ts';

/** One request, and what the model says of it. */
export interface Plan {
  /** The path's parameters. By default they are the resource's id, and then `at`. */
  readonly ids?: string[];
  readonly at?: string;
  readonly body?: unknown;
  readonly query?: string;
  readonly headers?: Record<string, string>;
  /** Compute's microversion, if the newest will not do. */
  readonly version?: number;
  readonly by?: Caller;
  /** For a route of the admin socket: the host whose socket it is. */
  readonly box?: Box;
  /** It must be refused. Otherwise it must be accepted, unless the refusal matches `may`. */
  readonly refused?: unknown;
  readonly may?: RegExp;
  /** It removes a link, which may succeed although one end has been deleted. */
  readonly unlinks?: boolean;
  /** Changes the model, once the request is accepted. */
  readonly effect?: (json, answer: Answer) => unknown;
  /** Further checks, once the cloud is as the model wants it. */
  readonly after?: (json, answer: Answer) => Promise<unknown>;
  /** The next action tries to make a resource of this kind. */
  readonly thenMakes?: string;
}

export interface Action {
  /** The kind of the resource that it works on. */
  readonly on?: string;
  /** It is not drawn while the project has enough of this kind. */
  readonly makes?: string;
  /** The statuses in which the resource takes it, with spaces between them. */
  readonly from?: string;
  /** It deletes the resource. */
  readonly ends?: boolean;
  /** The API refuses it in every case. */
  readonly isUnsupported?: boolean;
  readonly isAdmins?: boolean;
  readonly weight?: number;
  /** Falsy: it makes no sense now. */
  readonly plan: (turn, doc: Doc) => Plan | undefined | false | Promise<Plan | undefined | false>;
}

/** A service, or a part of one. A seed switches whole areas off. */
export interface Area {
  readonly kinds: Record<string, Kind>;
  /** By the titles of `routes.ts`. */
  readonly actions: Record<string, Action>;
  readonly laws?: Law[];
  /** Checks that take calls. They follow each of its actions, and each fault. */
  readonly probe?: (turn) => Promise<void>;
}

export const on = (kind: string, plan: Action['plan'], more?: Partial<Action>): Action => ({
  on: kind,
  plan,
  ...more,
});

/** Gives each action's name the prefix. */
export const inApi = (prefix: string, actions: Record<string, Action>, more?: Partial<Action>) =>
  Object.fromEntries(
    Object.entries(actions).map(([name, action]) => [prefix + name, { ...more, ...action }]),
  );

export const unsupported = (names: string, plan: Action['plan'] = () => ({}), kind?: string) =>
  Object.fromEntries(
    names.split(/\s+/).map((name) => [name, { on: kind, plan, isUnsupported: true, weight: 0.1 }]),
  );

export const removal = (kind: string, more = (_turn, _doc): Plan => ({})): Action =>
  on(
    kind,
    (turn, doc) => {
      const plan = more(turn, doc);
      const effect = () => {
        plan?.effect?.();
        turn.model.drop(doc);
      };
      return plan && { refused: turn.model.isInUse(doc), ...plan, effect };
    },
    { ends: true },
  );

/** A plan's `fields` are its body, and the resource then shows them, or `shows` where that differs. */
const sending = (key: string | undefined, { fields, shows, ...plan }, apply): Plan => ({
  body: key ? { [key]: fields } : fields,
  ...plan,
  effect(json, answer) {
    const doc = apply({ ...fields, ...shows }, key ? json?.[key] : json);
    return plan.effect?.(doc, json, answer);
  },
});

export const creation = (kind: string, key: string | undefined, make, parent?: string): Action => ({
  on: parent,
  makes: kind,
  async plan(turn, doc) {
    const plan = await make(turn, doc);
    const add = (fields, made) => turn.model.add(kind, { id: made?.id, ...fields });
    return plan && sending(key, plan, add);
  },
});

export const update = (kind: string, key: string | undefined, change): Action =>
  on(kind, (turn, doc) => {
    const plan = change(turn, doc);
    return plan && sending(key, plan, (fields) => Object.assign(doc, fields));
  });

/** The three routes of a plain record. */
export const record = (
  noun: string,
  kind: string,
  key: string | undefined,
  { create, change, remove, parent },
) => ({
  ...(create && { [`create${noun}`]: creation(kind, key, create, parent) }),
  ...(change && { [`update${noun}`]: update(kind, key, change) }),
  [`delete${noun}`]: removal(kind, remove),
});

const named = (names: string, actions: Action[]) =>
  Object.fromEntries(names.split(' ').flatMap((name, at) => (name === '-' ? [] : [[name, actions[at]]])));

const edit = (kind: string, field: string, guard, change): Action =>
  on(
    kind,
    (turn, doc) => {
      const [{ value, ...plan }, guarded] = [change(turn, doc[field] ?? {}), guard(turn, doc)];
      const effect = () => Object.assign(doc, { [field]: value });
      return guarded && { effect, ...guarded, ...plan, refused: guarded.refused || plan.refused };
    },
    { weight: 0.5 },
  );

const words = ['red', 'green', 'blue'];

/** `names` are those of the routes that replace, clear, add and remove. A dash stands for one that the API lacks. */
export const tagActions = (names: string, kind: string, guard = (_turn, _doc): Plan => ({})) =>
  named(
    names,
    [
      ({ random }) => {
        const tags = random.sample(words, 1 + random.int(2));
        return { body: { tags }, value: tags };
      },
      () => ({ value: [] }),
      ({ random }, tags) => {
        const at = words.find((word) => !tags.includes(word)) ?? `tag-${random.int(2 ** 30)}`;
        return { at, value: [...tags, at] };
      },
      ({ random }, tags) => {
        const at = random.pick([...tags, 'red']);
        return { at, value: without(tags, at), refused: !tags.includes(at) };
      },
    ].map((change) => edit(kind, 'tags', guard, change)),
  );

export const newEntries = ({ random, name }) =>
  Object.fromEntries(random.sample(words, 1 + random.int(2)).map((word) => [word, name()]));

/** `names` are those of the routes that merge, replace, set one entry and remove one. */
export const dictionaryActions = (
  names: string,
  kind: string,
  field: string,
  guard = (_turn, _doc): Plan => ({}),
) =>
  named(
    names,
    [
      (turn, old) => {
        const entries = newEntries(turn);
        return { body: { [field]: entries }, value: { ...old, ...entries } };
      },
      (turn) => {
        const value = newEntries(turn);
        return { body: { [field]: value }, value };
      },
      ({ random, name }, old) => {
        const at = random.pick(words);
        const entry = { [at]: name() };
        return { at, body: field === 'metadata' ? { meta: entry } : entry, value: { ...old, ...entry } };
      },
      ({ random }, old) => {
        const at = random.pick(words);
        const { [at]: removed, ...value } = old;
        return { at, value, refused: !removed };
      },
    ].map((change) => edit(kind, field, guard, change)),
  );
