import { types } from 'mime-types';

/** The content type for an upload that states none, guessed from the extension of its name. */
export const typeOfName = (name: string): string => {
  const extension = /\.([^./]+)$/.exec(name)?.[1]?.toLowerCase() ?? '';
  // Swift uses Python's table, which has the older name for this type.
  if (extension === 'wav') return 'audio/x-wav';
  return types[extension] ?? 'application/octet-stream';
};
