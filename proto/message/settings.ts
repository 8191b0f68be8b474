/** Cluster-wide settings, as hosts exchange and store them. Format 2. */
import { type Static, Type } from 'typebox';
import { KiB } from '../units.ts';

/** Of one setting as JSON: room for the longest list of webhooks. */
export const settingCharsMax = 64 * KiB;

const SettingEntry = Type.Object({
  name: Type.String({ maxLength: 128 }),
  /** Null once it is unset. The entry stays, so that an older value cannot come back. */
  json: Type.Union([Type.String({ maxLength: settingCharsMax }), Type.Null()]),
  /** The time of the change in milliseconds, and always above the stamp that it replaces. */
  stamp: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
});
export type SettingEntry = Static<typeof SettingEntry>;

export const SettingEntries = Type.Object({
  version: Type.Literal(1),
  entries: Type.Array(SettingEntry, { maxItems: 256 }),
});
export type SettingEntries = Static<typeof SettingEntries>;
