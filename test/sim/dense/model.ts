/**
 * What each resource must now be: the document that the API last showed, with the changes that an action has declared since.
 * So whatever an action does not mention must stay as it was.
 */
import { difference } from './compare.ts';

/** A resource as its API shows it, and the model's own fields: `$kind`, `$project`, and whatever an area adds. */
export type Doc = { id: string } & Record<string, unknown>;

export interface Kind {
  /** Its collection. The last segment is the key of the list in the answer, unless `key` says otherwise. */
  readonly path?: string;
  readonly key?: string;
  /** Follows `path` in the admin's list of all projects. */
  readonly all?: string;
  /** In place of `path`. */
  readonly list?: (turn) => Promise<Doc[]>;
  /** Those that the model leaves out. */
  readonly omits?: (doc: Doc) => boolean;
  /** Where its project is, if not in a field of the usual names. */
  readonly projectField?: string;
  readonly normalize?: (doc: Doc) => Doc;
  /** Fields that take a call of their own. */
  readonly details?: Record<string, (doc: Doc, turn) => Promise<unknown>>;
  /** Fields that follow from other resources. */
  readonly derived?: Record<string, (doc: Doc, model: Model) => unknown>;
  readonly ignored?: readonly string[];
  /** What a field names, and what becomes of this one if that is deleted. A function gives the ids where no field has just them. */
  readonly refs?: Record<
    string,
    readonly [kind: string, 'refuse' | 'cascade' | 'clear', ((doc: Doc) => unknown)?]
  >;
  readonly isBusy?: (doc: Doc) => boolean;
  /** It comes and goes with others, and a law checks that. */
  readonly isImplied?: (doc: Doc) => boolean;
  /** Laws rest on fields of it that change unasked, so it is read again when one is broken. */
  readonly drifts?: boolean;
  readonly isSharedWith?: (doc: Doc, project: string, model: Model) => boolean;
  /** The fields by which its list can be filtered. With them, a tenant's reads are checked too. */
  readonly filters?: readonly string[];
  /** Further queries of that list, made from one resource, each with the test of what it must find. */
  readonly queries?: (doc: Doc) => Record<string, (other: Doc) => unknown>;
  /** The titles of the actions that bring it into a state in which `action` is likely to succeed. Each is taken before the next is asked for. */
  readonly leadIn?: (doc: Doc, action, random) => Iterable<string>;
  /** How many a project gets. */
  readonly max?: number;
  /** How often its actions are drawn. */
  readonly weight?: number;
}

const projectFields = ['project_id', 'tenant_id', 'owner'];
const alwaysIgnored = ['updated_at', 'updated', 'revision_number'];
const deletedMax = 3;

export type Model = ReturnType<typeof newModel>;

export const newModel = (kinds: Record<string, Kind>) => {
  const names = Object.keys(kinds);
  const byKind = (make) => Object.fromEntries(names.map((name) => [name, make(kinds[name])]));
  const docs = byKind(() => []);
  const deleted = byKind(() => []);
  const skipped = byKind(
    ({ ignored = [], derived = {} }) => new Set([...alwaysIgnored, ...ignored, ...Object.keys(derived)]),
  );
  const references = names.flatMap((name) =>
    Object.entries(kinds[name].refs ?? {}).map(([field, [to, onDelete, idsIn = (doc) => doc[field]]]) => ({
      name,
      field,
      to,
      onDelete,
      idsIn: (doc) => [idsIn(doc)].flat().filter(Boolean),
    })),
  );
  const usersOf = (doc: Doc) =>
    references
      .filter(({ to }) => to === doc.$kind)
      .flatMap((ref) =>
        docs[ref.name].flatMap((user) => (ref.idsIn(user).includes(doc.id) ? { user, ...ref } : [])),
      );

  const model = {
    kinds,
    deleted,
    /** The kinds that have lost a resource, or may have any new ones, since they were last read. */
    shrunk: new Set<string>(),
    open: new Set<string>(),
    all: (kind: string, fits?): Doc[] => (fits ? docs[kind].filter(fits) : docs[kind]),
    where: (kind: string, field: string, value): Doc[] => docs[kind].filter((doc) => doc[field] === value),
    get: (kind: string, id): Doc | undefined => docs[kind].find((doc) => doc.id === id),
    /** Without an id, it is whichever new one has these fields. */
    add(kind: string, fields): Doc {
      const doc = { ...fields, $kind: kind, $isNew: true };
      docs[kind] = [...docs[kind], doc];
      return doc;
    },
    isInUse: (doc: Doc): boolean =>
      usersOf(doc).some(
        ({ user, onDelete }) => onDelete === 'refuse' || (onDelete === 'cascade' && model.isInUse(user)),
      ),
    drop(...gone: Doc[]): void {
      for (const doc of gone) {
        const kind = doc.$kind;
        if (!docs[kind].includes(doc)) continue;
        docs[kind] = docs[kind].filter((other) => other !== doc);
        deleted[kind] = [doc, ...deleted[kind]].slice(0, deletedMax);
        model.shrunk.add(kind);
        for (const { user, field, onDelete } of usersOf(doc))
          if (onDelete === 'cascade') model.drop(user);
          else if (onDelete === 'clear')
            user[field] = Array.isArray(user[field]) ? user[field].filter((id) => id !== doc.id) : null;
      }
    },
    dangling(): string | undefined {
      for (const { name, field, to, idsIn } of references)
        for (const doc of docs[name])
          for (const id of idsIn(doc))
            if (!model.get(to, id))
              return `${name} ${doc.id}.${field} names the ${to} ${id}, which does not exist`;
      return undefined;
    },
    /** Takes all that was read of a kind, if it is what the model wants. Otherwise says how it differs. */
    adopt(kind: string, found: Doc[], isForced = false): string | undefined {
      const { isBusy, isImplied, projectField } = kinds[kind];
      const pairs = new Map();
      const isFree = (doc) => isForced || isImplied?.(doc);
      for (const wanted of docs[kind].toSorted((a, b) => !a.id - !b.id)) {
        const fits = (doc) =>
          wanted.id ? doc.id === wanted.id : !pairs.has(doc) && !difference(wanted, doc, true, skipped[kind]);
        const doc = found.find(fits);
        if (!doc && !isFree(wanted)) return `${kind} ${wanted.id ?? JSON.stringify(wanted)} is missing`;
        const text = doc && !isForced && difference(wanted, doc, wanted.$isNew, skipped[kind]);
        if (text) return `${kind} ${doc.id}${text}`;
        if (doc) pairs.set(doc, wanted);
      }
      for (const doc of found) {
        if (!pairs.has(doc) && !isFree(doc) && !model.open.has(kind))
          return `${kind} ${doc.id} should not exist: ${JSON.stringify(doc).slice(0, 400)}`;
        if (isBusy?.(doc) && !isForced) return `${kind} ${doc.id} is still busy`;
      }
      docs[kind] = found.map((doc) => {
        const kept = pairs.get(doc) ?? {};
        for (const key in kept) if (key[0] !== '$' && !(key in doc)) delete kept[key];
        const $project = [projectField, ...projectFields].map((field) => doc[field]).find(Boolean);
        return Object.assign(kept, { $project }, doc, { $kind: kind, $isNew: false });
      });
      model.shrunk.delete(kind);
      return undefined;
    },
  };
  return model;
};
