import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Rows } from "../data/rows";

export interface Column<T> {
  name: string;
  /** Shown in place of the name, which is then only read aloud. */
  header?: ComponentChildren;
  /** The main column takes the spare width. The name of an actions column is only read aloud. */
  kind?: "main" | "number" | "actions";
  cell: (row: T) => ComponentChildren;
}

/** The keys of the selected rows. */
export interface Selection {
  keys: ReadonlySet<string>;
  set: (keys: Iterable<string>) => void;
}

/** Returns a selection among the rows of a list. It is cleared when the list is replaced by a new filter or an edit. */
export function useSelection<T>({ version, rows = [], keyOf, gone }: Rows<T>): Selection {
  const [state, setState] = useState({ version, keys: new Set<string>() });
  const keys = state.version === version ? rows.map(keyOf).filter((key) => state.keys.has(key) && !gone.has(key)) : [];
  return { keys: new Set(keys), set: (chosen) => setState({ version, keys: new Set(chosen) }) };
}

export interface TableProps<T> {
  name: string;
  columns: Column<T>[];
  rows: T[];
  keyOf: (row: T) => string;
  selection?: Selection;
  /** Keys of rows that no longer match, but stay in place until the reader updates the list. */
  gone?: ReadonlySet<string>;
}

export function Table<T>({ name, columns, rows, keyOf, selection, gone }: TableProps<T>) {
  const keys = rows.map(keyOf).filter((key) => !gone?.has(key));
  const all = keys.length > 0 && keys.every((key) => selection?.keys.has(key));
  return (
    <div class="table-scroll" tabIndex={0} role="group" aria-label={name}>
      <table>
        <thead>
          <tr>
            {selection && (
              <th class="select">
                <label>
                  <input
                    type="checkbox"
                    checked={all}
                    indeterminate={!all && selection.keys.size > 0}
                    onChange={() => selection.set(all ? [] : keys)}
                  />
                  <span class="select-all">Select all shown</span>
                </label>
              </th>
            )}
            {columns.map(({ name, kind, header }) => (
              <th key={name} scope="col" class={kind}>
                {kind === "actions" || header ? <span class="sr-only">{name}</span> : name}
                {header}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => {
            const key = keyOf(row);
            const selected = selection?.keys.has(key) ?? false;
            const toggle = () => selection?.set(selected ? [...selection.keys].filter((k) => k !== key) : [...selection.keys, key]);
            return (
              <tr
                key={key}
                class={gone?.has(key) ? "gone" : selected ? "selected" : undefined}
                title={gone?.has(key) ? "No longer in this list" : undefined}
              >
                {selection && (
                  <td class="select">
                    <label>
                      <input type="checkbox" aria-label={`Select ${key}`} checked={selected} onChange={toggle} />
                    </label>
                  </td>
                )}
                {columns.map(({ name, kind, cell }) => (
                  <td key={name} class={kind} data-label={kind === "main" || kind === "actions" ? undefined : name}>
                    {cell(row)}
                  </td>
                ))}
              </tr>
            );
          })}
        </tbody>
      </table>
    </div>
  );
}
