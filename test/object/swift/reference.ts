/**
 * The inputs that Swift documents, in the notation of `agent/object/swift/inputs.ts`, as of its commit d57c078e (July 2026).
 * When Swift documents a new one, add it here: the walk then fails until it is decided.
 */
const everywhere = 'X-Auth-Token X-Service-Token X-Trans-Id-Extra';
const listing = '?limit ?marker ?end_marker ?format ?prefix ?delimiter ?reverse X-Newest Accept';
const containerSettings = `X-Container-Read X-Container-Write X-Container-Sync-To X-Container-Sync-Key X-Versions-Location
  X-History-Location X-Container-Meta-* X-Container-Meta-Access-Control-Allow-Origin X-Container-Meta-Access-Control-Max-Age
  X-Container-Meta-Access-Control-Expose-Headers X-Container-Meta-Quota-Bytes X-Container-Meta-Quota-Count
  X-Container-Meta-Temp-URL-Key X-Container-Meta-Temp-URL-Key-2`;
const conditions = 'If-Match If-None-Match If-Modified-Since If-Unmodified-Since';
const read = `X-Newest ?temp_url_sig ?temp_url_expires ?filename ?multipart-manifest=get ?symlink=get ${conditions}`;
const facts = 'Content-Type Content-Encoding Content-Disposition X-Object-Meta-*';

/** `api-ref/source`, by call. */
const apiReference = {
  listContainers: listing,
  headAccount: 'X-Newest',
  updateAccount: `X-Account-Meta-Temp-URL-Key X-Account-Meta-Temp-URL-Key-2 X-Account-Meta-* X-Remove-Account-Meta-*
    X-Account-Access-Control X-Remove-Account-Access-Control`,
  deleteAccount: '',
  listObjects: `${listing} ?path X-Container-Meta-Temp-URL-Key X-Container-Meta-Temp-URL-Key-2 X-Storage-Policy`,
  headContainer: 'X-Newest',
  createContainer: `${containerSettings} X-Storage-Policy`,
  updateContainer: `${containerSettings} X-Remove-Container-Meta-* X-Remove-Container-Read X-Remove-Container-Write
    X-Remove-Versions-Location X-Remove-History-Location X-Container-Meta-Web-Directory-Type`,
  deleteContainer: '',
  getObject: `${read} Range`,
  headObject: read,
  putObject: `${facts} ?multipart-manifest=put ?temp_url_sig ?temp_url_expires X-Object-Manifest Content-Length Transfer-Encoding
    X-Detect-Content-Type X-Copy-From ETag X-Delete-At X-Delete-After If-None-Match X-Symlink-Target X-Symlink-Target-Account`,
  copyHere: `${facts} X-Copy-From-Account X-Object-Manifest X-Detect-Content-Type ETag X-Delete-At X-Delete-After
    X-Symlink-Target X-Symlink-Target-Account ?multipart-manifest=put`,
  putManifest: `${facts} X-Object-Manifest Content-Length Transfer-Encoding X-Detect-Content-Type ETag X-Delete-At
    X-Delete-After If-None-Match X-Symlink-Target`,
  copyObject: `${facts} ?multipart-manifest=get ?symlink=get Destination Destination-Account X-Fresh-Metadata`,
  updateObject: `${facts} ?bulk-delete ?extract-archive X-Delete-At X-Delete-After`,
  deleteObject: '?multipart-manifest=delete',
};

const [containerWrites, reads, copies] = [
  'createContainer updateContainer',
  'getObject headObject',
  'copyObject copyHere',
];

/** The documentation of each middleware, and the overviews in `doc/source`: calls, and their inputs. */
const middleware = {
  account_quotas: {
    updateAccount: `X-Account-Meta-Quota-Bytes X-Account-Quota-Bytes X-Account-Quota-Count X-Account-Quota-Bytes-Policy-*
      X-Account-Quota-Count-Policy-* X-Remove-Account-Quota-*`,
  },
  acl: { [`listObjects ${reads}`]: 'Referer' },
  bulk: {
    'createAccount createContainer putObject': '?extract-archive',
    'updateAccount deleteAccount': '?bulk-delete',
    'extractArchive bulkDelete': 'Accept',
    extractArchive:
      'Content-Type X-Detect-Content-Type X-Object-Meta-* X-Delete-At X-Delete-After pax:user.mime_type pax:user.meta.*',
  },
  container_sync: { 'putObject deleteObject': 'X-Container-Sync-Auth X-Timestamp' },
  copy: {
    [copies]: `${conditions} Range X-Newest X-Fresh-Metadata ?heartbeat ?multipart-manifest=get ?version-id`,
  },
  cors: {
    preflight: 'Origin Access-Control-Request-Method Access-Control-Request-Headers',
    [`listObjects ${reads} putObject updateObject deleteObject`]: 'Origin',
  },
  etag_quoter: {
    updateAccount: 'X-Account-Rfc-Compliant-Etags',
    [containerWrites]: 'X-Container-Rfc-Compliant-Etags',
  },
  expiry: {
    [`${reads} updateObject`]: 'X-Open-Expired',
    updateObject: 'X-Remove-Delete-At',
    deleteObject: 'X-If-Delete-At',
  },
  formpost: {
    postForm: `form:redirect form:max_file_size form:max_file_count form:expires form:signature form:x_delete_at
      form:x_delete_after form:content-type form:content-encoding part:Content-Type part:Content-Encoding`,
  },
  gatekeeper: { 'putObject createContainer': 'X-Backend-* X-Allow-Reserved-Names' },
  info: { showInfo: '?swiftinfo_sig ?swiftinfo_expires' },
  object_server: {
    'putObject updateObject': 'Cache-Control Content-Language Expires X-Robots-Tag X-Object-Manifest',
  },
  slo: {
    [reads]: '?part-number ?format=raw',
    putObject: 'X-Static-Large-Object',
    putManifest: '?heartbeat Accept',
    deleteManifest: '?async ?version-id Accept',
  },
  staticweb: {
    [containerWrites]: `X-Container-Meta-Web-Index X-Container-Meta-Web-Error X-Container-Meta-Web-Listings
      X-Container-Meta-Web-Listings-CSS X-Container-Meta-Web-Listings-Label X-Container-Meta-Web-Directory-Type`,
    [`listObjects ${reads}`]: 'X-Web-Mode',
  },
  symlink: { putObject: 'X-Symlink-Target-Etag', updateObject: 'X-Symlink-Target' },
  tempauth: { signIn: 'X-Auth-User X-Auth-Key X-Storage-User X-Storage-Pass', getObject: 'X-Storage-Token' },
  tempurl: {
    [`${reads} putObject updateObject deleteObject`]:
      '?temp_url_sig ?temp_url_expires ?temp_url_prefix ?temp_url_ip_range',
    [reads]: '?inline',
    signedWrite: 'X-Object-Manifest X-Symlink-Target',
  },
  versioned_writes: {
    [containerWrites]: 'X-Versions-Enabled',
    listObjects: '?versions',
    listVersions: `${listing} ?version_marker`,
    [`${reads} putObject updateObject deleteObject`]: '?version-id',
  },
};

export const words = (text: string): string[] => text.split(/\s+/).filter(Boolean);

/** Each as `CALL NAME`. */
export const documentedInputs = [
  ...Object.entries(apiReference).map(([call, names]) => [call, `${everywhere} ${names}`]),
  ...Object.values(middleware).flatMap((byCalls) => Object.entries(byCalls)),
].flatMap(([calls, names]) => words(calls).flatMap((call) => words(names).map((name) => `${call} ${name}`)));

const account = `X-Account-Meta-* X-Account-Meta-Temp-URL-Key X-Account-Meta-Temp-URL-Key-2 X-Timestamp X-Account-Bytes-Used
  X-Account-Container-Count X-Account-Object-Count X-Account-Storage-Policy-*-Bytes-Used X-Account-Storage-Policy-*-Container-Count
  X-Account-Storage-Policy-*-Object-Count X-Account-Meta-Quota-Bytes X-Account-Quota-Bytes X-Account-Quota-Count X-Account-Access-Control`;
const container = `${containerSettings} X-Container-Object-Count X-Container-Bytes-Used Accept-Ranges X-Storage-Policy X-Timestamp
  X-Versions-Enabled`;
const object = `${facts} X-Delete-At Accept-Ranges X-Object-Manifest Last-Modified ETag X-Timestamp X-Static-Large-Object
  X-Symlink-Target X-Symlink-Target-Account X-Symlink-Target-Etag X-Symlink-Target-Bytes Content-Location X-Manifest-Etag X-Parts-Count
  X-Object-Version-Id Access-Control-Allow-Origin Access-Control-Expose-Headers`;
const stored = 'ETag Last-Modified X-Timestamp X-Object-Version-Id';
const report = 'json:Response_Status json:Response_Body json:Errors';

export const inEveryAnswer = words('Content-Length Content-Type Date X-Trans-Id X-Openstack-Request-Id');

/** What both sources document of answers: headers, and `json:name` for a field of the body, with `_` for a space too. */
export const documentedOutputs = {
  listContainers: `${account} json:count json:bytes json:name json:last_modified`,
  headAccount: account,
  updateAccount: 'X-Timestamp',
  listObjects: `${container} json:hash json:last_modified json:content_type json:bytes json:name json:subdir json:symlink_path
    json:symlink_etag json:symlink_bytes json:slo_etag`,
  listVersions: 'json:version_id json:is_latest',
  headContainer: container,
  createContainer: 'X-Timestamp',
  updateContainer: 'X-Timestamp',
  deleteContainer: 'X-Timestamp',
  getObject: `${object} Content-Range`,
  headObject: object,
  putObject: stored,
  copyObject: `${stored} X-Copied-From X-Copied-From-Account X-Copied-From-Last-Modified X-Copied-From-Version-Id X-Object-Meta-*`,
  updateObject: 'X-Timestamp',
  deleteObject: 'X-Timestamp X-Object-Version-Id X-Object-Current-Version-Id',
  extractArchive: `${report} json:Number_Files_Created`,
  bulkDelete: `${report} json:Number_Deleted json:Number_Not_Found`,
  preflight:
    'Allow Access-Control-Allow-Origin Access-Control-Allow-Methods Access-Control-Allow-Headers Access-Control-Max-Age',
  signIn: 'X-Storage-Url X-Auth-Token X-Storage-Token X-Auth-Token-Expires',
};

/** Those of them that shoal never sends. It sends all others. */
export const absentOutputs = [
  {
    calls: words(
      'updateAccount createContainer updateContainer deleteContainer putObject copyObject updateObject deleteObject',
    ),
    names: ['X-Timestamp'],
    why: "Swift's own servers leave it out of these answers too. HEAD returns it.",
  },
  {
    calls: ['listObjects', 'headContainer'],
    names: ['X-Container-Sync-To', 'X-Container-Sync-Key'],
    why: 'They cannot be set.',
  },
];
