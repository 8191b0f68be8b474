/**
 * A block with the Merkle path and the signature that tie it to its author. A host that does not hold the log can
 * check it, so a holder cannot forge another host's events.
 */
import Hypercore from 'hypercore';
import { MerkleTree } from 'hypercore/lib/merkle-tree.js';
import Verifier from 'hypercore/lib/verifier.js';
import { ShoalError } from '../../proto/error.ts';
import type { ClusterId } from '../../proto/ids.ts';
import type { BlockProof, LogName } from '../../proto/message/journal.ts';
import { toBase64Url } from '../base/bytes.ts';
import { manifestOf } from './log.ts';

type Nodes = BlockProof['path'];
type TreeNodes = Awaited<ReturnType<Hypercore['proof']>>['block']['nodes'];

const toWire = (nodes: TreeNodes): Nodes =>
  nodes.map(({ index, size, hash }) => ({ index, size, hash: toBase64Url(hash) }));
const fromWire = (nodes: Nodes): TreeNodes =>
  nodes.map(({ index, size, hash }) => ({ index, size, hash: Buffer.from(hash, 'base64url') }));

/** Throws if the block is not here. */
export const proveBlock = async (core: Hypercore, index: number): Promise<BlockProof> => {
  const { block, upgrade } = await core.proof({
    block: { index, nodes: 0 },
    upgrade: { start: 0, length: core.length },
  });
  if (!block.value) throw new ShoalError('NOT_FOUND', `Cannot read journal block ${index}: it is not here`);
  return {
    block: toBase64Url(block.value),
    path: toWire(block.nodes),
    roots: toWire(upgrade.nodes),
    laterRoots: toWire(upgrade.additionalNodes),
    length: upgrade.length,
    signature: toBase64Url(upgrade.signature),
  };
};

/** A tree that knows nothing, so that the proof alone must lead from the block to the signature. */
const emptyTree = {
  fork: 0,
  roots: [],
  length: 0,
  byteLength: 0,
  signature: null,
  prologue: null,
  storage: null,
};

/** Resolves with the block. Throws DAMAGED unless the log's author has signed it at this index. */
export const verifyBlock = async (
  clusterId: ClusterId,
  name: LogName,
  index: number,
  proof: BlockProof,
): Promise<Uint8Array> => {
  const value = Buffer.from(proof.block, 'base64url');
  const signature = Buffer.from(proof.signature, 'base64url');
  const manifest = manifestOf(clusterId, name);
  try {
    const tree = await MerkleTree.verify(emptyTree, {
      fork: 0,
      block: { index, value, nodes: fromWire(proof.path) },
      upgrade: {
        start: 0,
        length: proof.length,
        nodes: fromWire(proof.roots),
        additionalNodes: fromWire(proof.laterRoots),
        signature,
      },
    });
    const verifier = new Verifier(Hypercore.key(manifest), Verifier.createManifest(manifest));
    if (!verifier.verify(tree, signature)) throw new Error('the signature is wrong');
    return value;
  } catch (cause) {
    throw new ShoalError('DAMAGED', `Cannot verify block ${index} of the journal of ${name.host}`, { cause });
  }
};
