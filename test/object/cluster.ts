/** A cluster of tables for the object service, whose wide tables must be opened before each host starts. */
import { openRecords } from '../../agent/object/records.ts';
import { cluster as tableCluster } from '../table/cluster.ts';

/** A table can be opened only once, so the service gets the one that was opened before the start. */
const remembering = (open) => {
  const opened = new Map();
  return (schema) => opened.get(schema.name) ?? opened.set(schema.name, open(schema)).get(schema.name);
};

export const cluster: typeof tableCluster = (t, options) =>
  tableCluster(t, {
    widePartitions: 8,
    ...options,
    beforeStart(host) {
      const { rows, registers } = host.tables;
      host.tables = { ...host.tables, rows: remembering(rows), registers: remembering(registers) };
      openRecords(host.tables);
    },
  });
