/** The words in which `operations.ts` is written. */
import type { Use } from '../access/access.ts';
import type { Serve } from './ask.ts';
import * as input from './inputs.ts';
import type { Input, Need, Operation } from './operation.ts';

export interface ServedOperation extends Operation {
  readonly serve: Serve;
}

export const need =
  (on: Need['on'], use: Use) =>
  (action: string, more?: Partial<Need>): Need => ({ action: `s3:${action}`, on, use, ...more });
/** Whoever may list the bucket has these. */
export const lists = need('bucket', 'readContainer');
/** No container ACL gives these two. */
export const inspects = need('bucket', 'readAccount');
export const manages = need('bucket', 'writeContainer');
export const reads = need('object', 'readObject');
export const writes = need('object', 'writeObject');
/** A write ACL does not give these: a lock outlasts the owner's own rights, and tags or an ACL can open the owner's object. */
export const controls = need('object', 'writeContainer');

/** `GetObjectAcl` is `GetObjectVersionAcl` for a version. */
export const versioned = (one: Need): Need => ({
  ...one,
  versionAction: `s3:${one.action.slice('s3:'.length).replace('Object', 'ObjectVersion')}`,
});

/** `route` is the method, then `?subresource` if there is one. */
export const operation =
  (target: Operation['target'], shared: readonly Input[]) =>
  (
    route: string,
    serve: Serve,
    needs: Need | readonly Need[],
    ...own: (Input | readonly Input[])[]
  ): ServedOperation => {
    const [method = '', subresource = ''] = route.split(' ?');
    const inputs = [...shared, ...own.flat()];
    return {
      method,
      target,
      subresource,
      serve,
      needs: [needs].flat(),
      inputs: new Set(inputs),
      refuses: inputs.filter(input.refusalOf),
    };
  };
export const preparing = (one: ServedOperation): ServedOperation => ({ ...one, isPreparation: true });
export const owner = 'x-amz-expected-bucket-owner';
export const onBucket = operation('bucket', [owner]);
