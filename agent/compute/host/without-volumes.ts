/** For a host that is opened without replicated disks: it runs servers on local disks, and refuses all others. */
import { ShoalError } from '../../../proto/error.ts';
import type { Disks } from '../../volume/disk/port.ts';
import type { Volumes } from '../../volume/port.ts';

const refuse = (): never => {
  throw new ShoalError('NOT_IMPLEMENTED', 'This host has no replicated disks');
};

export const withoutVolumes: { readonly disks: Disks; readonly volumes: Volumes } = {
  disks: {
    ...{
      create: refuse,
      get: refuse,
      grow: refuse,
      delete: refuse,
      snapshot: refuse,
      deleteSnapshot: refuse,
    },
    ...{ revert: refuse, read: refuse, write: refuse, detach: refuse, export: refuse, release: refuse },
    exports: () => [],
    onChange: () => () => {},
  },
  volumes: {
    ...{
      get: refuse,
      getSnapshot: refuse,
      check: refuse,
      create: refuse,
      createSnapshot: refuse,
      deleteSnapshot: refuse,
    },
    onGrown: () => {},
    attachments: {
      ...{ reserve: refuse, attach: refuse, beginDetach: refuse, detach: refuse },
      terminate: async () => {},
      ofServer: async () => [],
      async *walk() {},
    },
  },
};
