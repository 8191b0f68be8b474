/** One page of rows, with sortable headers, a menu for each row, and checkboxes for acting on several. */
import { useState } from 'preact/hooks';
import { type Action, allowed, buttons, menu } from './action.ts';
import { none, timeAgo, toMs } from './format.ts';
import { type Children, element, html } from './html.ts';
import { icon } from './icon.ts';

export interface Column<Row> {
  readonly title: string;
  /** What the column sorts by. Text is also searched. */
  value?(row: Row): string | number;
  /** By default, the value. */
  cell?(row: Row): Children;
  readonly isNumeric?: boolean;
}

export const timeColumn = <Row>(title: string, at: (row: Row) => string | number): Column<Row> => ({
  title,
  value: (row) => toMs(at(row)),
  cell: (row) => timeAgo(at(row)),
});

export const numberColumn = <Row>(
  title: string,
  value: (row: Row) => number,
  format: (value: number) => string,
): Column<Row> => ({ title, value, cell: (row) => format(value(row)), isNumeric: true });

export interface TableParts<Row> {
  /** What the rows are, in the plural: "servers". */
  readonly noun: string;
  /** The first one names the row. */
  readonly columns: readonly Column<Row>[];
  keyOf(row: Row): string;
  actions?(row: Row): readonly Action[];
  bulkActions?(rows: readonly Row[]): readonly Action[];
}

interface TableProps<Row> extends TableParts<Row> {
  readonly rows: readonly Row[];
  /** A column's title, after a minus if it is descending. */
  readonly sort: string;
  onSort(sort: string): void;
  readonly toolbar: Children;
  /** Shown in place of the table if there are no rows. */
  readonly empty: Children;
  readonly footer: Children;
}

const header = <Row>(
  { sort, onSort }: TableProps<Row>,
  { title, value, isNumeric }: Column<Row>,
): Children => {
  const order = sort === title ? 'ascending' : sort === `-${title}` ? 'descending' : undefined;
  const toggle = (): void => onSort(order === 'ascending' ? `-${title}` : title);
  return html`<th key=${title} scope="col" class=${isNumeric ? 'number' : undefined} aria-sort=${order}>
    ${value ? html`<button onClick=${toggle}>${title}${icon('down')}</button>` : title}
  </th>`;
};

const cell = <Row>(
  row: Row,
  { title, value, cell: render = value, isNumeric }: Column<Row>,
  at: number,
): Children => {
  const content = render?.(row);
  return html`<td key=${title} data-label=${title} class=${at === 0 ? 'name' : isNumeric ? 'number' : undefined}>
    <div>${content === '' ? none : (content ?? none)}</div>
  </td>`;
};

const Table = <Row>(props: TableProps<Row>): Children => {
  const { rows, columns, keyOf, noun } = props;
  const [keys, setKeys] = useState<ReadonlySet<string>>(new Set());
  // Rows that are out of sight are never acted on.
  const selected = rows.filter((row) => keys.has(keyOf(row)));
  const isSelectable = allowed(props.bulkActions?.(rows) ?? []).length > 0;
  const hasMenus = rows.some((row) => allowed(props.actions?.(row) ?? []).length > 0);
  const checkbox = (label: string, some: readonly Row[]): Children => {
    const own = new Set(some.map(keyOf));
    const isChecked = own.isSubsetOf(keys);
    return html`<input type="checkbox" aria-label=${label} checked=${isChecked}
      onChange=${() => setKeys(isChecked ? keys.difference(own) : keys.union(own))} />`;
  };
  const line = (row: Row): Children => {
    const name = columns[0]?.value?.(row) ?? keyOf(row);
    return html`<tr key=${keyOf(row)}>
      ${isSelectable && html`<td class="select">${checkbox(`Select ${name}`, [row])}</td>`}
      ${columns.map((column, at) => cell(row, column, at))}
      ${hasMenus && html`<td class="row-menu">${menu({ label: `Actions for ${name}`, actions: props.actions?.(row) ?? [] })}</td>`}
    </tr>`;
  };
  const bulk =
    selected.length > 0 &&
    html`<div class="buttons bulk"><span>${selected.length} selected</span>${buttons(props.bulkActions?.(selected) ?? [])}</div>`;
  return html`<div class="list">
    ${(props.toolbar || bulk) && html`<div class="toolbar">${props.toolbar}${bulk}</div>`}
    ${
      rows.length === 0
        ? props.empty
        : html`<div class="scroll"><table aria-label=${noun}>
          <thead><tr>
            ${isSelectable && html`<td class="select">${checkbox(`Select all ${noun} on this page`, rows)}</td>`}
            ${columns.map((column) => header(props, column))}
            ${hasMenus && html`<th scope="col"><span class="hidden">Actions</span></th>`}
          </tr></thead>
          <tbody>${rows.map(line)}</tbody>
        </table></div>`
    }
    ${props.footer}
  </div>`;
};

export const table = <Row>(props: TableProps<Row>): Children => element(Table<Row>, props);

export const searchBox = (label: string, value: string, change: (value: string) => void): Children =>
  html`<div class="search">
    ${icon('search')}
    <input type="search" aria-label=${label} placeholder=${label} value=${value} spellcheck=${false}
      onInput=${(event: Event) => change((event.currentTarget as HTMLInputElement).value)} />
  </div>`;

/** A step that is `false` is not possible. */
export const pager = (text: string, previous: false | (() => void), next: false | (() => void)): Children =>
  html`<div class="pager">
    <span>${text}</span>
    ${
      (previous || next) &&
      html`<div class="buttons">
        <button aria-disabled=${!previous} onClick=${previous || undefined}>Previous</button>
        <button aria-disabled=${!next} onClick=${next || undefined}>Next</button>
      </div>`
    }
  </div>`;
