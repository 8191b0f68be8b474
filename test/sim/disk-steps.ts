/** Lets a test or a fault delay, fail or repeat single steps of the disk code: its requests, commits and syncs. */
import { ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import { instead } from './instead.ts';
import { type DiskBug, logFolder } from './program/disk-host.ts';

export interface Step {
  /** A request such as `append` or `seal`, or `get record`, `change record`, `put chunk`, `share chunk`, `release chunk` or `sync`. */
  readonly kind: string;
  readonly from: HostId;
  readonly to?: HostId;
  /** Of the log file or the disk. */
  readonly name?: string;
}

/** Each field that is given must be equal, or satisfy the function. */
export type StepPattern = { readonly [Key in keyof Step]?: Step[Key] | ((value: Step[Key]) => boolean) };
type Around = (proceed: () => Promise<unknown>) => Promise<unknown>;

const matches = (pattern: StepPattern, step: Step): boolean =>
  Object.entries(pattern).every(([key, wanted]) =>
    typeof wanted === 'function' ? wanted(step[key]) : wanted === step[key],
  );

export const openDiskSteps = () => {
  const rules = new Set<{ readonly pattern: StepPattern; readonly around: Around }>();

  /** Returns its own cancellation. The oldest rule that matches a step applies. */
  const intercept = (pattern: StepPattern, around: Around): (() => void) => {
    const rule = { pattern, around };
    rules.add(rule);
    return () => void rules.delete(rule);
  };
  const take = (step: Step, proceed: () => Promise<unknown>) =>
    [...rules].find(({ pattern }) => matches(pattern, step))?.around(proceed) ?? proceed();

  const wrap: DiskBug = (world, { id: from }) => {
    const { rpc, bulk, tables, chunks, logFiles } = world;
    const registers = (schema) => {
      const table = tables.registers(schema);
      return instead(table, {
        get: (shard, name) => take({ kind: 'get record', from, name }, () => table.get(shard, name)),
        change: (shard, name, next) =>
          take({ kind: 'change record', from, name }, () => table.change(shard, name, next)),
      });
    };
    const create = async (name: string) => {
      const file = await logFiles.create(name);
      return { ...file, sync: () => take({ kind: 'sync', from, name }, file.sync) };
    };
    return {
      ...world,
      rpc: instead(rpc, {
        request: (to, method, body, options) =>
          take({ kind: method.replace('disk.', ''), from, to, name: body?.name ?? body?.diskId }, () =>
            rpc.request(to, method, body, options),
          ),
      }),
      bulk: instead(bulk, {
        request: (to, method, path, options) =>
          take({ kind: 'append', from, to, name: path.replace(logFolder, '') }, () =>
            bulk.request(to, method, path, options),
          ),
      }),
      tables: instead(tables, { registers }),
      chunks: {
        ...chunks,
        put: (...values) => take({ kind: 'put chunk', from }, () => chunks.put(...values)),
        release: (...values) => take({ kind: 'release chunk', from }, () => chunks.release(...values)),
        retain: (...values) => take({ kind: 'share chunk', from }, () => chunks.retain(...values)),
      },
      logFiles: { ...logFiles, create },
    };
  };

  return {
    wrap,
    intercept,
    /** The steps fail without having happened. Returns its own cancellation. */
    block: (pattern: StepPattern) =>
      intercept(pattern, () => Promise.reject(new ShoalError('UNREACHABLE', 'The step is blocked'))),
  };
};

export type DiskSteps = ReturnType<typeof openDiskSteps>;
