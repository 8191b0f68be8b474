import type { DeclaredTables, RegisterSchema, Registers, RowSchema, Rows, Tables } from './port.ts';

/** Gives a table that is open already as it is, where `tables` would refuse to open it twice. */
export const reopened = (tables: Tables & DeclaredTables): Tables => ({
  rows: <Row>(schema: RowSchema<Row>) =>
    (tables.declared(schema.name)?.table as Rows<Row>) ?? tables.rows(schema),
  registers: <Row>(schema: RegisterSchema) =>
    (tables.declared(schema.name)?.table as Registers<Row>) ?? tables.registers(schema),
});
