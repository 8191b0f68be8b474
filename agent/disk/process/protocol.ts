/** What an agent and its disk processes ask of each other. After an upgrade, the two are of different releases for a while. */

import { codec } from '../../../proto/codec.ts';
import type { ChunkId, HostId } from '../../../proto/ids.ts';
import type { Piece } from '../../chunk/port.ts';
import type { SavedExport } from '../export/export.ts';
import type { DiskSettings } from '../limits.ts';
import type { LogPlace } from '../log/placement.ts';
import type { Item } from '../pack/inventory.ts';
import type { DiskFinding, ExportRequest, ExportStatus } from '../port.ts';
import type { DiskRecord } from '../record.ts';
import type { View } from './view.ts';

/** Raise it when agents of the release before cannot serve this one's processes. They then kill them at once. */
export const protocolVersion = 2;
/** The oldest that this agent serves. */
export const protocolVersionMin = 1;

/** A process keeps what its first agent told it. */
export interface Setup {
  readonly storeId: string;
  /** The host's number of slots. */
  readonly count: number;
  readonly settings: DiskSettings;
  readonly exports: readonly SavedExport[];
}

export interface Report {
  readonly exports: readonly ExportStatus[];
  /** The segments of the logs that it writes. Older releases send none. */
  readonly logs?: readonly LogPlace[];
  readonly findings?: readonly DiskFinding[];
  /** The texts of `findings`, which is all that older releases send and read. */
  readonly problems: readonly string[];
}

export interface ProcessMethods {
  identify(_: null): { readonly protocol: number; readonly release: string };
  /** Resolves when the saved exports listen. */
  attach(_: { readonly setup: Setup; readonly view: View }): void;
  view(view: View): void;
  /** The process reports any change before it answers this, `attach`, `export` and `release`. */
  ping(_: null): void;
  export(request: ExportRequest): void;
  release(diskId: string): void;
  /** The disk may have garbage. */
  poke(diskId: string): void;
  /** A `disk.*` request, from this host or another. */
  relay(_: { readonly from: HostId; readonly method: string; readonly body: unknown }): unknown;
  /** Moves the logs off hosts that are not in the layout, and gives them the quorum and the spread that it asks for. */
  moveLogs(_: null): void;
  /** Compacts every log, so that a successor has little to replay. */
  checkpoint(_: null): void;
}

/** Records travel encoded, so that the agent can compare them byte by byte. */
export const recordCodec = codec<DiskRecord | undefined>('disk record');
type Encoded = Uint8Array;
type Owner = Pick<DiskRecord, 'id' | 'uid' | 'diskClass'>;

export interface AgentMethods {
  report(report: Report): void;
  /** A line of the process's log. */
  log(line: string): void;
  saveExport(saved: SavedExport): void;
  forgetExport(diskId: string): void;
  getRecord(id: string): Encoded;
  /** Compare-and-set. Without `next`, the record stays as it is. */
  swapRecord(_: { readonly id: string; readonly seen: Encoded; readonly next: Encoded | undefined }): {
    readonly isSwapped: boolean;
    readonly now: Encoded;
  };
  /** The process offers the bytes under `name` (`handover.ts`). */
  storePack(_: {
    readonly disk: Owner;
    readonly item: Item;
    readonly name: string;
    readonly reserveShare?: number;
  }): void;
  shareChunk(_: { readonly disk: Owner; readonly item: Item }): void;
  releaseChunk(_: { readonly disk: Owner; readonly item: Item }): void;
  /** A page of the inventory. Pass its cursor to get the next. */
  listChunks(_: { readonly disk: Owner; readonly cursor: string | null }): {
    readonly items: readonly Item[];
    readonly cursor: string | null;
  };
  readChunk(id: ChunkId): Uint8Array;
  readChunkPart(_: { readonly id: ChunkId; readonly at: number; readonly length: number }): Uint8Array | null;
  /** Unpacked. */
  readImageChunk(piece: Piece): Uint8Array;
  /** A `disk.*` request to any host. */
  relay(_: {
    readonly to: HostId;
    readonly method: string;
    readonly body: unknown;
    readonly timeoutMs: number | undefined;
  }): unknown;
}
