/** `shoal volume serve`. These routes exist on the admin socket only. */
import { Type } from 'typebox';
import { route } from '../route.ts';

export interface ExportedVolume {
  readonly id: string;
  readonly name: string | null;
  readonly sizeGib: number;
}

/** The first comes when the socket listens, the second when the export has ended and the volume is free. */
export type ExportEvent = { readonly serving: ExportedVolume } | { readonly ended: string };

/** Answers with one `ExportEvent` per line. The export lasts until the client disconnects or calls `endExport`. */
export const exportVolume = route({
  api: 'cluster',
  name: 'exportVolume',
  method: 'POST',
  path: '/v1/admin/volume-exports',
  policy: 'admin',
  body: Type.Object(
    {
      volume: Type.String({ minLength: 1, maxLength: 255 }),
      socketPath: Type.String({ pattern: '^[^\\0]+$' }),
    },
    { additionalProperties: false },
  ),
  status: 200,
});

export const endExport = route({
  api: 'cluster',
  name: 'endExport',
  method: 'DELETE',
  path: '/v1/admin/volume-exports/:volumeId',
  policy: 'admin',
  status: 204,
});
