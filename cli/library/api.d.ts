/**
 * The public interface of `shoal/image`. It imports nothing, so that it type-checks in any project. The implementation is
 * checked against it.
 *
 * Calls reject with an Error that has a `code`, such as `NOT_FOUND`, `FORBIDDEN`, `CONFLICT`, `UNSUPPORTED_MEDIA` (the
 * bytes are not of the declared format) or `UNPROCESSABLE` (a checksum does not match).
 */

export type DiskFormat =
  'raw' | 'qcow2' | 'vmdk' | 'vhd' | 'vhdx' | 'vdi' | 'iso' | 'ploop' | 'ami' | 'aki' | 'ari';
export type ContainerFormat = 'bare' | 'compressed' | 'ova' | 'ovf' | 'docker' | 'ami' | 'aki' | 'ari';
export type Visibility = 'private' | 'shared' | 'community' | 'public';
export type ImageStatus = 'queued' | 'saving' | 'uploading' | 'importing' | 'active' | 'deactivated';

/** What a client may set. Any other key is a custom property, with a string as its value. */
export interface ImageFields {
  readonly name?: string | null;
  readonly disk_format?: DiskFormat | null;
  readonly container_format?: ContainerFormat | null;
  readonly visibility?: Visibility;
  readonly protected?: boolean;
  /** GiB. */
  readonly min_disk?: number;
  /** MiB. */
  readonly min_ram?: number;
  readonly tags?: readonly string[];
  readonly [property: string]: unknown;
}

export interface Image extends Required<ImageFields> {
  readonly id: string;
  readonly status: ImageStatus;
  readonly owner: string;
  /** Bytes. Null until the image has data. */
  readonly size: number | null;
  readonly virtual_size: number | null;
  /** MD5, in hex. */
  readonly checksum: string | null;
  /** SHA-512, in hex. */
  readonly os_hash_value: string | null;
  readonly created_at: string;
  readonly updated_at: string;
}

/** Glance's filters and sorting. Any other key matches a property. */
export interface ImageQuery {
  readonly name?: string;
  readonly status?: ImageStatus;
  readonly visibility?: Visibility | 'all';
  readonly tag?: string;
  /** For example `name:asc,size:desc`. */
  readonly sort?: string;
  readonly [filter: string]: string | undefined;
}

export interface TransferOptions {
  /** `bytes` includes what an earlier attempt transferred. It steps back when a part is repeated. */
  readonly onProgress?: (progress: {
    readonly bytes: number;
    readonly totalBytes: number | undefined;
  }) => void;
  /** How long to keep trying while no progress is made. Default 120. */
  readonly retrySeconds?: number;
  readonly signal?: AbortSignal;
}

export interface UploadOptions extends TransferOptions {
  /** Default: the cluster's default store. */
  readonly store?: string;
  /** A larger file is sent in parts of this size, rounded up to 4 MiB. Default 64 MiB. */
  readonly partBytes?: number;
}

export interface ImportOptions extends Omit<UploadOptions, 'onProgress' | 'partBytes'> {
  /** The import fails unless the data has this SHA-512. */
  readonly sha512?: string;
}

export interface ImageClient {
  /** All pages. */
  list(query?: ImageQuery): Promise<Image[]>;
  get(id: string): Promise<Image>;
  /** Registers an image without data. */
  create(fields: ImageFields): Promise<Image>;
  /** A value of `undefined` removes a custom property. */
  update(id: string, fields: ImageFields): Promise<Image>;
  delete(id: string): Promise<void>;
  /**
   * Sends a file, given by its path, or a stream, and resolves when the image is active and has the source's SHA-512. The
   * upload of a file resumes after an interruption, also in a later call. A stream is sent once.
   */
  upload(id: string, source: string | AsyncIterable<Uint8Array>, options?: UploadOptions): Promise<Image>;
  /** Has the cluster fetch the data from an allowed URL or from `shoal://CONTAINER/OBJECT`, and waits until that is done. */
  importFrom(id: string, url: string, options?: ImportOptions): Promise<Image>;
  /** Writes `PATH.part`, resuming it if it exists, and renames it to `path` once its SHA-512 is right. */
  download(id: string, path: string, options?: TransferOptions): Promise<Image>;
  /** Streams the data, resuming after an interruption. Throws at the end if its SHA-512 is wrong. */
  read(id: string, options?: TransferOptions): AsyncIterable<Uint8Array>;
}

/** With neither, the `OS_*` variables are used, as by the `shoal` command. */
export interface ConnectOptions {
  /** An entry of `clouds.yaml`. */
  readonly cloud?: string;
  /** A directory that holds a `clouds.yaml`, such as a host's data directory. */
  readonly data?: string;
}

/** Logs in, and does so again whenever the token has expired. */
export declare const connectImages: (options?: ConnectOptions) => Promise<ImageClient>;
