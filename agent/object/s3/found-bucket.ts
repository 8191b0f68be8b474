/** A bucket name resolved to its project and container. */
import type { ContainerRow } from '../records.ts';

export interface Bucket {
  readonly name: string;
  readonly project: string;
  readonly row: ContainerRow;
}
