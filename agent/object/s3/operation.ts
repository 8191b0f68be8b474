/** What `operations.ts` declares of each operation. */
import type { Use } from '../access/access.ts';
import type { Permission } from '../model/acl-grant.ts';

/** A header in lower case, a `?parameter`, an `<Element/Path>` below the root of the body, or a form's `[field]`. */
export type Input = string;

/** A part of an answer that only some callers get. `absence`: that there is no such key. */
export type Secret = 'absence' | 'tags' | 'retention' | 'hold';

/** A permission that an operation needs. */
export interface Need {
  /** As policies name it. */
  readonly action: `s3:${string}`;
  /** In place of `action` if the request names a version. */
  readonly versionAction?: `s3:${string}`;
  /** `source`: the object that is copied. */
  readonly on: 'account' | 'bucket' | 'object' | 'source';
  /** Decides which roles and container ACLs have it without a policy. */
  readonly use: Use;
  /** The grant that gives it as well, in the ACL of the bucket or object that it is `on`. */
  readonly grant?: Permission;
  /** No policy or ACL gives it to others. */
  readonly isOwnersOnly?: true;
  /** Whoever began the multipart upload has it too. */
  readonly isInitiators?: true;
  /** It is needed only with one of these inputs. */
  readonly when?: readonly Input[];
  /** Without it the request goes on, and its answer leaves this out. */
  readonly reveals?: Secret;
}

export interface Operation {
  readonly method: string;
  /** What the path names. */
  readonly target: 'account' | 'bucket' | 'object';
  /** The name in the query that selects it, or ''. */
  readonly subresource: string;
  /** It adds to a multipart upload, and makes no object yet. */
  readonly isPreparation?: true;
  /** The first is that of the operation itself. */
  readonly needs: readonly Need[];
  /** Those that take effect, and those that `inputs.ts` refuses or ignores. */
  readonly inputs: ReadonlySet<Input>;
  /** The inputs that are refused. */
  readonly refuses: readonly Input[];
}
