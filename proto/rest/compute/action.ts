/** The bodies of the server actions that change a server's disks or size. */

import { type Static, Type } from 'typebox';
import { Nullable } from '../answer.ts';
import { Metadata } from './metadata.ts';
import {
  AdminPass,
  Count,
  DiskConfig,
  Flag,
  guestSecret,
  Name,
  Since,
  Strict,
  Text,
  UserData,
  Uuid,
} from './schema.ts';
import { Personality, serverFields } from './server.ts';
import { Versioned } from './versions.ts';

export const Rebuild = Type.Object(
  {
    ...serverFields,
    imageRef: Type.String({ minLength: 1, maxLength: 255 }),
    name: Type.Optional(Name),
    adminPass: Type.Optional(AdminPass),
    metadata: Type.Optional(Metadata),
    preserve_ephemeral: Type.Optional(Flag),
    personality: Type.Optional(Versioned({ until: 56 }, Personality)),
    key_name: Since(54, Nullable(Name)),
    user_data: Since(57, Nullable(UserData)),
    trusted_image_certificates: Since(63, Nullable(Type.Array(Text))),
  },
  Strict,
);
export type Rebuild = Static<typeof Rebuild>;

export const Resize = Type.Object(
  {
    flavorRef: Type.Union([Type.String({ minLength: 1, maxLength: 255 }), Type.Integer()]),
    'OS-DCF:diskConfig': Type.Optional(DiskConfig),
  },
  Strict,
);
export type Resize = Static<typeof Resize>;

export const GrowRootDisk = Type.Object({ flavorRef: Resize.properties.flavorRef }, Strict);
export type GrowRootDisk = Static<typeof GrowRootDisk>;

export const CreateImage = Type.Object({ name: Name, metadata: Type.Optional(Metadata) }, Strict);
export type CreateImage = Static<typeof CreateImage>;

export const CreateBackup = Type.Object(
  { ...CreateImage.properties, backup_type: Text, rotation: Count(0) },
  Strict,
);
export type CreateBackup = Static<typeof CreateBackup>;

export const ChangePassword = Type.Object({ adminPass: Type.String(guestSecret) }, Strict);
export type ChangePassword = Static<typeof ChangePassword>;

export const Rescue = Nullable(
  Type.Object({ adminPass: Type.Optional(AdminPass), rescue_image_ref: Type.Optional(Uuid) }, Strict),
);
export type Rescue = Static<typeof Rescue>;

export const Unshelve = Type.Union([
  Type.Object(
    {
      availability_zone: Since(77, Type.Union([Name, Versioned({ since: 91 }, Type.Null())])),
      host: Since(91, Name),
    },
    Strict,
  ),
  Type.Null(),
]);
export type Unshelve = Static<typeof Unshelve>;
