/** A note for each deleted project, so that what it has left can be named. It goes when nothing is left. */
import type { KindCount } from '../../proto/rest/cluster/project.ts';
import type { Clock } from '../runtime/ports.ts';
import type { Tables } from '../table/port.ts';
import { walkRows } from '../table/rows/walk-rows.ts';
import type { Directory } from './directory.ts';
import { pageRowsMax } from './limits.ts';

export interface DeletedProjectRow {
  readonly id: string;
  readonly name: string | null;
  /** When it was deleted, or found to be. */
  readonly atMs: number;
  readonly left: readonly KindCount[];
}

export interface DeletedProjects {
  /** Comes before the deletion, so a note may also be of a project whose deletion failed. */
  note(id: string, name: string | null): Promise<void>;
  /** Linearizable, and not by the note. */
  isDeleted(id: string): Promise<boolean>;
  get(id: string): Promise<DeletedProjectRow | undefined>;
  list(): Promise<DeletedProjectRow[]>;
  setLeft(id: string, left: readonly KindCount[]): Promise<void>;
  forget(id: string): Promise<void>;
  /** Tells every host's listener that the project is gone, or that some of its resources are. */
  announce(id: string): void;
  onAnnounced(listener: (id: string) => void): void;
}

const partition = 'all';
const changeKind = 'deleted-project';

/** `tables` must not put it into the first move: older hosts would not know where it stands. */
export const openDeletedProjects = (clock: Clock, tables: Tables, directory: Directory): DeletedProjects => {
  const rows = tables.registers<DeletedProjectRow>({ name: 'identity.deleted-project', wide: 6 });
  return {
    async note(id, name) {
      const atMs = clock.wallMs();
      await rows.change(partition, id, (old) => ({
        left: [],
        ...old,
        id,
        name: name ?? old?.name ?? null,
        atMs,
      }));
    },
    isDeleted: async (id) => (await directory.project(id)) === undefined,
    get: (id) => rows.get(partition, id),
    list: () => Array.fromAsync(walkRows(rows, partition, { limit: pageRowsMax }), ({ row }) => row),
    setLeft: async (id, left) => void (await rows.change(partition, id, (old) => old && { ...old, left })),
    forget: async (id) => void (await rows.change(partition, id, () => undefined)),
    announce: (id) => directory.tell(changeKind, id),
    onAnnounced: (listener) => directory.onChange(changeKind, listener),
  };
};
