/** Announces each answer of this process's listeners, for metrics. It costs nothing while nobody subscribes. */
import { channel } from 'node:diagnostics_channel';
import type { ErrorCode } from '../../proto/error.ts';

export interface Answered {
  /** The name of an API, `s3`, or `other` for the panel and unknown paths. */
  readonly api: string;
  readonly method: string;
  readonly status: number;
  /** Why the request failed, if it did. */
  readonly error: ErrorCode | undefined;
  /** From the head of the request until its answer is ready to send. */
  readonly durationMs: number;
}

export const answers = channel('shoal:http:answer');
