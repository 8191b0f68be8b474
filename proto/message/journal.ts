/** What hosts tell each other of their journals, and what a log's blocks hold. */
import { type Static, Type } from 'typebox';

const HostId = Type.String({ pattern: '^12D3Koo[1-9A-HJ-NP-Za-km-z]{45}$' });

/** A host begins a new log, with a new epoch, when it has lost the old one: a continued one would contradict copies of it. */
export const LogName = Type.Object({
  host: HostId,
  /** Wall time of its beginning, ms. */
  epoch: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
  /** It holds events beyond their budget, and is deleted by size. */
  isOverflow: Type.Optional(Type.Literal(true)),
  /** By its host: nobody makes up logs of others, which are passed on by all. base64url. */
  signature: Type.String({ pattern: '^[A-Za-z0-9_-]{86}$' }),
});
export type LogName = Static<typeof LogName>;

/** Logs on one host: four for each of 512 hosts, in a cluster below format 4. */
export const logsMax = 2_048;

/** Body and answer of rpc `journal.logs`. A host's own logs may take it past `logsMax`. */
export const LogNames = Type.Array(LogName, { maxItems: 2 * logsMax });

const Count = Type.Integer({ minimum: 0, maximum: 2 ** 40 });

/** What a host has of a log: its blocks from the first on, and whether it means to keep them. */
const LogCopy = Type.Object({ name: LogName, blocks: Count, isHolder: Type.Boolean() });
export type LogCopy = Static<typeof LogCopy>;

/** Body of rpc `journal.offer`, and answer of `journal.index`. */
export const LogCopies = Type.Array(LogCopy, { maxItems: 2 * logsMax });

/** For each offered log, the blocks that the holder has. Null: that host does not hold the log. */
export const OfferAnswer = Type.Array(Type.Union([Count, Type.Literal('expired'), Type.Null()]), {
  maxItems: 2 * logsMax,
});
export type OfferAnswer = Static<typeof OfferAnswer>;

export const blocksPerRequestMax = 64;

/** Body of rpc `journal.blocks`. */
export const BlocksRequest = Type.Object({
  log: Type.String({ maxLength: 128 }),
  numbers: Type.Array(Count, { minItems: 1, maxItems: blocksPerRequestMax }),
});

const TreeNodes = Type.Array(
  Type.Object({
    index: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
    size: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
    hash: Type.String({ pattern: '^[A-Za-z0-9_-]{43}$' }),
  }),
  { maxItems: 128 },
);

/** hypercore's proof of one block. Bytes are in base64url. */
const BlockProof = Type.Object({
  block: Type.String(),
  /** From the block towards the roots of its Merkle tree. */
  path: TreeNodes,
  /** The other roots of the log's first `length` blocks. */
  roots: TreeNodes,
  /** Those of the blocks that were appended while the proof was made. The signature covers them too. */
  laterRoots: TreeNodes,
  length: Count,
  signature: Type.String({ maxLength: 1_024 }),
});
export type BlockProof = Static<typeof BlockProof>;

/** Answer of rpc `journal.blocks`: the first of the blocks that were asked for. */
export const BlockProofs = Type.Array(BlockProof, { minItems: 1, maxItems: blocksPerRequestMax });

/** Of a block's list. `host` is the log's own. */
export const StoredEvent = Type.Object({
  atMs: Type.Number(),
  requestId: Type.Union([Type.String({ maxLength: 128 }), Type.Null()]),
  actor: Type.Union([
    Type.Object({
      userId: Type.String({ maxLength: 256 }),
      userName: Type.String({ maxLength: 1024 }),
      projectId: Type.Union([Type.String({ maxLength: 256 }), Type.Null()]),
    }),
    Type.Null(),
  ]),
  action: Type.String({ maxLength: 256 }),
  target: Type.String({ maxLength: 4096 }),
  outcome: Type.Union([
    Type.Literal('accepted'),
    Type.Literal('done'),
    Type.Literal('failed'),
    Type.Literal('refused'),
  ]),
  detail: Type.Optional(Type.Record(Type.String(), Type.Unknown())),
});
export type StoredEvent = Static<typeof StoredEvent>;
