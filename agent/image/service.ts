/** The port for other services, on top of the use cases. */
import { hasCode, ShoalError } from '../../proto/error.ts';
import { system } from './access.ts';
import { directBootOf, kindOf } from './disk-kind.ts';
import type { Image, Images } from './port.ts';
import { checkProperty, checkPropertyCount, checkSettable } from './properties.ts';
import { pageOf } from './query.ts';
import { type ImageRow, statusOf } from './records.ts';
import type { Context } from './serve-images.ts';

const unlessMissing = (thrown: unknown): undefined => {
  if (!hasCode(thrown, 'NOT_FOUND')) throw thrown;
  return undefined;
};

export const imageService = ({ runtime, rows, manifests, uploads }: Context): Images => {
  const seen = (row: ImageRow): Image => ({ ...row, status: statusOf(row, runtime.clock.wallMs()) });

  const open: Images['open'] = async (id) => {
    const record = seen(await rows.get(id));
    if (!record.data)
      throw new ShoalError('CONFLICT', `Image ${id} has no bytes yet: its status is ${record.status}`);
    return { record, content: await manifests.get(record.id, record.data.upload) };
  };

  return {
    get: (principal, id) => rows.show(principal, id).then(seen),
    async list(principal, query = new URLSearchParams()) {
      const page = pageOf(await rows.list(), query, principal, runtime.clock.wallMs(), Infinity);
      return page.rows.map(seen);
    },
    create: rows.create,
    changeProperties: (principal, id, next) =>
      rows
        .change(principal, id, (old) => {
          const properties = next(old.properties);
          for (const name of Object.keys(old.properties)) if (!(name in properties)) checkSettable(name);
          for (const [name, value] of Object.entries(properties))
            if (value !== old.properties[name]) checkProperty(name, value);
          checkPropertyCount(properties);
          return { ...old, properties };
        })
        .then(seen),
    async delete(principal, id) {
      await rows.delete(principal, id);
    },
    find: (id) => rows.get(id).then(seen, unlessMissing),
    fill: (id, upload) => uploads.upload(system, id, upload),
    async discard(id) {
      await rows.delete(system, id).catch(unlessMissing);
    },
    open,
    async openDisk(id) {
      const { record, content } = await open(id);
      const { data, diskFormat } = record;
      if (!data || !['raw', 'qcow2', 'iso', 'ami', 'aki', 'ari'].includes(diskFormat ?? ''))
        throw new ShoalError('BAD_REQUEST', `Cannot use image ${id} of format ${diskFormat} as a disk`);
      return {
        record,
        kind: kindOf(record),
        format: diskFormat === 'qcow2' ? 'qcow2' : 'raw',
        content,
        bytes: data.bytes,
        sha512: data.sha512,
        virtualBytes: data.virtualBytes ?? data.bytes,
        directBoot: directBootOf(record),
      };
    },
  };
};
