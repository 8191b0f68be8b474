/** Jobs for `offload.test.ts`, in a module that a thread can load. */
import { threadId } from 'node:worker_threads';
import { offload, offloadObject } from '../../agent/base/thread/offload.ts';
import { ShoalError } from '../../proto/error.ts';

const mark = (bytes, ..._others) => {
  bytes.fill(7);
  return threadId;
};
const refuse = (_bytes) => {
  throw new ShoalError('DAMAGED', 'it is damaged');
};
const list = (first) => {
  const items = [first];
  return { add: (item) => items.push(item), items: () => items, hang: () => new Promise(() => {}) };
};

export const markOnThread = offload(import.meta.url, mark);
export const refuseOnThread = offload(import.meta.url, refuse);
export const openList = offloadObject(import.meta.url, list);
