/**
 * What chunk owners say to each other. Bytes travel on the bulk channel: `PUT chunk/ID` and `GET chunk/ID`, fragments as
 * `fragment/ID.INDEX`, with the sender's layout version in `layoutHeader`; the small questions below travel as rpc.
 */
import { type Static, type TSchema, Type } from 'typebox';
import { Compile, type Validator } from 'typebox/compile';
import { ShoalError } from '../error.ts';
import type { ChunkId } from '../ids.ts';

export const layoutHeader = 'x-shoal-layout';
/** Of a GET: `START-END`, bytes of the file as it lies there. A host that does not know it sends the whole. */
export const partHeader = 'x-shoal-part';
/** Of a GET: it is for a repair, and yields to clients and guests. A host that does not know it answers at once. */
export const repairHeader = 'x-shoal-repair';
/** Of a PUT: `ssd` or `hdd`. A host that does not know it ignores it. */
export const classHeader = 'x-shoal-class';
/** Of a PUT: the share of the reserve that it may reach, up to 1. A host that does not know it keeps all of its reserve. */
export const reserveHeader = 'x-shoal-reserve';

const Id = Type.Unsafe<ChunkId>(Type.String({ pattern: '^[0-9a-f]{64}$' }));
const Ids = Type.Array(Id, { maxItems: 1024 });
const Partitions = Type.Array(Type.Integer({ minimum: 0 }), { maxItems: 65536 });
/** How often the sender's partitions were split. The receiver refuses numbers that mean other partitions there. Absent: 0. */
const splits = Type.Optional(Type.Integer({ minimum: 0 }));

/** Which of these does the receiver hold? A name on its disk; with `verified` a copy that it has just read and found good. */
const HaveRequest = Type.Object({ ids: Ids, verified: Type.Optional(Type.Boolean()) });
const HaveAnswer = Type.Object({ have: Type.Array(Type.Boolean()) });

/**
 * Of chunks that were put on the receiver: are they still there? What is, no collection takes that was decided before
 * this. Throws STALE_LAYOUT as a PUT does.
 */
const KeepRequest = Type.Object({ ids: Ids, layout: Type.Integer({ minimum: 0 }) });
const KeepAnswer = Type.Object({ kept: Type.Array(Type.Boolean()) });

/** The receiver may lack or have damaged copies of these: it looks, and queues what it must fetch. */
const CheckRequest = Type.Object({ ids: Ids });
const CheckAnswer = Type.Object({ queued: Type.Integer() });

/** The sender's digest of each partition (XOR of the ids in it, hex); which of them does the receiver see otherwise? */
const DifferRequest = Type.Object({
  digests: Type.Array(Type.Tuple([Type.Integer({ minimum: 0 }), Type.String()]), { maxItems: 1024 }),
  /** Set in the first message of a comparison. A host before 0.9.0 then walks its files anew. */
  fresh: Type.Boolean(),
  splits,
});
const DifferAnswer = Type.Object({ partitions: Partitions });

/** The receiver's ids in these partitions, in its own order. `after` is the last id of its previous answer. */
const ListRequest = Type.Object({ partitions: Partitions, after: Type.Union([Id, Type.Null()]), splits });
const ListAnswer = Type.Object({ ids: Ids, more: Type.Boolean() });

/** Is the receiver, in this life, at uploads of these users? */
const UploadsRequest = Type.Object({ users: Type.Array(Type.String({ maxLength: 1024 }), { maxItems: 64 }) });
const UploadsAnswer = Type.Object({ underWay: Type.Array(Type.Boolean()) });

/** Their last user may have gone: the receiver deletes those that nobody refers to, without the grace period. */
const CollectRequest = Type.Object({ ids: Ids });

/** Their last user has gone: their grace period begins on the receiver. */
const ReleasedRequest = Type.Object({ ids: Ids });

/** Which of these chunks do reads on the receiver need? Question and answer name each by 32 bits of its id. */
const Reading = Type.Object({ tags: Type.Array(Type.Integer({ minimum: 0 }), { maxItems: 1024 }) });

/** As `chunk.have` of whole copies, as `stripe.have` of the receiver's share of a stripe, and so on. */
export const chunkMethods = {
  have: { request: HaveRequest, answer: HaveAnswer },
  keep: { request: KeepRequest, answer: KeepAnswer },
  check: { request: CheckRequest, answer: CheckAnswer },
  differ: { request: DifferRequest, answer: DifferAnswer },
  list: { request: ListRequest, answer: ListAnswer },
  uploads: { request: UploadsRequest, answer: UploadsAnswer },
  collect: { request: CollectRequest, answer: Type.Null() },
  released: { request: ReleasedRequest, answer: Type.Null() },
  reading: { request: Reading, answer: Reading },
} as const;

const validators = new WeakMap<TSchema, Validator>();

/** Throws BAD_REQUEST for what is not of the schema. */
export const parseMessage = <S extends TSchema>(what: string, schema: S, body: unknown): Static<S> => {
  if (!validators.has(schema)) validators.set(schema, Compile(schema));
  if (validators.get(schema)?.Check(body)) return body as Static<S>;
  throw new ShoalError('BAD_REQUEST', `Cannot read a message as ${what}: it does not match its schema`);
};
