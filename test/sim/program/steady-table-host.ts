/** A host with tables on one layout that never changes. Any error that it logs fails the run. */
import { shellRuntime } from '../shell-runtime.ts';
import { soundParts } from './cluster-host.ts';
import { tableHost } from './table-host.ts';

export const steadyTableHost = (host, everyone) => {
  const watch = (level, message) => level === 'error' && host.world.fail(new Error(`${host.id}: ${message}`));
  const versions = [{ version: 1, hosts: everyone }];
  const program = tableHost(host, {
    everyone,
    versions,
    partitionCount: 2,
    life: 0,
    parts: soundParts,
    watch,
  });
  const { rows, registers } = program.calls.tables;
  // A wide table cannot be opened after the start. The scenario `wide` covers those.
  const tables = {
    rows: (schema) => rows({ ...schema, wide: false }),
    registers: (schema) => registers({ ...schema, wide: false }),
  };
  return { program, tables, runtime: shellRuntime(host, watch) };
};
