/** The volumes of a server. */
import { Type } from 'typebox';
import { call, Flag, Nullable, Since, Tag, Uuid, Wrapped } from './schema.ts';

const Device = Nullable(Type.String({ maxLength: 64, pattern: '^/dev/[a-z]+[0-9]*$' }));
const path = '/servers/:serverId/os-volume_attachments';

export const volumeAttachmentRoutes = {
  listVolumeAttachments: call('listVolumeAttachments', `GET ${path}`, 'project'),
  attachVolume: call('attachVolume', `POST ${path}`, 'member', {
    body: Wrapped('volumeAttachment', {
      volumeId: Uuid,
      device: Type.Optional(Device),
      tag: Since(49, Tag),
      delete_on_termination: Since(79, Flag),
    }),
  }),
  showVolumeAttachment: call('showVolumeAttachment', `GET ${path}/:volumeId`, 'project'),
  updateVolumeAttachment: call('updateVolumeAttachment', `PUT ${path}/:volumeId`, 'member', {
    status: 202,
    body: Wrapped('volumeAttachment', {
      volumeId: Uuid,
      id: Since(85, Uuid),
      serverId: Since(85, Uuid),
      device: Since(85, Device),
      tag: Since(85, Tag),
      delete_on_termination: Since(85, Flag),
    }),
  }),
  detachVolume: call('detachVolume', `DELETE ${path}/:volumeId`, 'member', { status: 202 }),
} as const;
