/**
 * The user data of a copy that is a new instance. Pure. Its guest would run the original's again, and first-boot scripts format disks.
 * With none at all, cloud-init would lock the default user's password, which may be the only way in.
 */
import { accessNote } from '../../../proto/copy-result.ts';
import type { CopyChoices } from '../record/saved-server.ts';

/** It sets no password, so one that was changed in the guest stays changed. */
const keepPassword = btoa('#cloud-config\nuser: { lock_passwd: false }\n');

const setsPassword = (userData: string | null): boolean =>
  userData !== null && /passw(or)?d/.test(Buffer.from(userData, 'base64').toString());

export const newUserData = (original: string | null): string | null =>
  setsPassword(original) ? keepPassword : null;

export const newInstanceNotes = ({ isNewInstance }: CopyChoices, original: string | null): string[] => {
  if (!isNewInstance) return [];
  return [
    ...(original === null ? [] : ["It is a new instance, and does not run the original's user data again."]),
    accessNote(
      setsPassword(original)
        ? 'Its default user keeps the password that is on its disk.'
        : "If the guest has cloud-init, that locks the default user's password. SSH keys keep working.",
    ),
  ];
};
