/** Makes an image of a file or a URL. */
import { statSync } from 'node:fs';
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import type { Pairs } from '../command/values.ts';
import type { Image, ImageFields, TransferOptions } from '../library/api.d.ts';
import { isTransient } from '../library/session.ts';
import { say } from '../output.ts';
import { progressLine } from '../progress.ts';
import { formatsByName, formatsOfFile } from './format.ts';
import { libraryOf } from './images.ts';

export interface ImageOptions {
  readonly file?: string;
  readonly url?: string;
  readonly diskFormat?: string;
  readonly containerFormat?: string;
  readonly property?: Pairs;
  readonly store?: string;
  readonly public?: boolean;
}

export const isFile = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isFile() === true;

export const checkFile = (name: string, file: string): void => {
  if (!isFile(file))
    throw new ShoalError('NOT_FOUND', `Cannot make image "${name}": "${file}" is not a file`);
};

export const showingProgress = async <T>(
  label: string,
  transfer: (options: TransferOptions) => Promise<T>,
): Promise<T> => {
  using line = progressLine(label);
  return await transfer({ onProgress: (progress) => line.show(progress.bytes, progress.totalBytes) });
};

const fieldsOf = async (name: string, options: ImageOptions): Promise<ImageFields> => {
  const { file, url = '', diskFormat, containerFormat, property } = options;
  const guessed = file === undefined ? formatsByName(url.replace(/[?#].*/, '')) : await formatsOfFile(file);
  return {
    ...property,
    name,
    disk_format: diskFormat ?? guessed.disk_format,
    container_format: containerFormat ?? guessed.container_format,
    ...(options.public && { visibility: 'public' }),
  } as ImageFields;
};

/** Resolves when the image is active. After a failure there is no image, unless its upload can be resumed. */
export const createImage = async (api: Client, name: string, options: ImageOptions): Promise<Image> => {
  const { file, url = '', store } = options;
  if (file !== undefined) checkFile(name, file);
  else if (!url) throw new ShoalError('BAD_REQUEST', `Cannot make image "${name}": give --file or --url`);
  const library = await libraryOf(api);
  const { id } = await library.create(await fieldsOf(name, options));
  const where = store ? { store } : {};
  try {
    if (file !== undefined)
      return await showingProgress(name, (progress) => library.upload(id, file, { ...where, ...progress }));
    say('Waiting: the cluster is fetching the image');
    return await library.importFrom(id, url, where);
  } catch (error) {
    if (file !== undefined && isTransient(error))
      say(`To resume: shoal image upload ${id} --file ${JSON.stringify(file)}`);
    else await library.delete(id).catch(() => {});
    throw error;
  }
};
