/** What a request to Swift asks for: its route, unless a parameter or a header makes it another call. */
import type { Ask } from './ask.ts';

/** As the manual names them. */
export const callTitles = {
  listContainers: 'account GET',
  headAccount: 'account HEAD',
  updateAccount: 'account POST',
  createAccount: 'account PUT',
  deleteAccount: 'account DELETE',
  listObjects: 'container GET',
  listVersions: 'version listing',
  headContainer: 'container HEAD',
  createContainer: 'container PUT',
  updateContainer: 'container POST',
  deleteContainer: 'container DELETE',
  getObject: 'object GET',
  headObject: 'object HEAD',
  putObject: 'object PUT',
  updateObject: 'object POST',
  deleteObject: 'object DELETE',
  copyObject: 'COPY',
  copyHere: 'copy by PUT',
  putManifest: 'manifest PUT',
  deleteManifest: 'manifest DELETE',
  restoreVersion: 'version restore',
  extractArchive: 'bulk upload',
  bulkDelete: 'bulk delete',
  postForm: 'form',
  /** Checked in addition to the call that it signs. */
  signedWrite: 'write by TempURL',
  preflight: 'OPTIONS',
  showInfo: '`/info`',
  signIn: '`/auth/v1.0`',
} as const;

export type Call = keyof typeof callTitles;

/** The calls that a path below `/v1/` and a token lead to. */
export type StorageCall = Exclude<Call, 'postForm' | 'signedWrite' | 'preflight' | 'showInfo' | 'signIn'>;

export const callOf = (route: StorageCall, { method, query, headers }: Ask): StorageCall => {
  if (method === 'PUT' && query.has('extract-archive')) return 'extractArchive';
  if (route === 'listObjects' && query.has('versions')) return 'listVersions';
  if (route === 'deleteObject' && query.get('multipart-manifest') === 'delete') return 'deleteManifest';
  if (route !== 'putObject') return route;
  if (headers['x-copy-from']) return 'copyHere';
  if (query.has('version-id')) return 'restoreVersion';
  return query.get('multipart-manifest') === 'put' ? 'putManifest' : route;
};
