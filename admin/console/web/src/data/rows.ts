import { useRef, useState } from "preact/hooks";
import { address, missingNodes, request, type Answer, type Arguments, type Path } from "./api";
import { useLoad, type Options, type Query } from "./query";

/** The rows of a list, which keep their places while the reader looks at them. */
export interface Rows<T, A = unknown> extends Query<A> {
  rows?: T[];
  /** Changes with the filter, and after each edit. */
  version?: string;
  keyOf: (row: T) => string;
  /** The keys of shown rows that have left the list. */
  gone: ReadonlySet<string>;
  /** The number of rows that have joined the list and are not shown yet. */
  added: number;
  /** Shows the list as it is now. */
  update: () => void;
  /** Appends the next page. It is undefined after the last. */
  more?: () => Promise<void>;
}

const pageSize = 50;
const maxPageSize = 1000;

type Cursor = string | number | undefined;

interface Shown<T> {
  version: string;
  rows: T[];
  next: Cursor;
}

/**
 * Reads a list. A refresh updates the shown rows in place, and only counts those that came and marks those that went.
 * The list is replaced when the reader asks, changes the filter or makes an edit. If paged is set, the route takes a
 * limit and a cursor.
 */
export function useRows<P extends Path<"get">, T>(
  path: P,
  params: Arguments<P>,
  rowsOf: (answer: Answer<P>) => T[],
  keyOf: (row: T) => string,
  paged = false,
  options?: Options,
): Rows<T, Answer<P>> {
  const key = address(path, params);
  const shown = useRef<Shown<T> | undefined>(undefined);
  const [, render] = useState(0);
  const read = (page: object, signal?: AbortSignal) => request<Answer<P>>(address(path, { ...params, ...(paged && page) }), { signal });
  const nextOf = (answer: Answer<P>) => {
    const { next, next_cursor } = answer as { next?: Cursor; next_cursor?: string };
    return next_cursor ?? next;
  };
  const query = useLoad(
    key,
    (signal) => {
      const size = shown.current?.version.endsWith(` ${key}`) ? shown.current.rows.length : 0;
      return read({ limit: Math.min(Math.max(size, pageSize), maxPageSize) }, signal);
    },
    options,
  );
  if (!query.data) return { ...query, keyOf, gone: new Set(), added: 0, update: query.reload };

  const version = `${query.edition} ${key}`;
  const latest = { version, rows: rowsOf(query.data), next: nextOf(query.data) };
  if (shown.current?.version !== version || (shown.current.rows.length === 0 && latest.rows.length > 0)) shown.current = { ...latest };
  const list = shown.current;
  const fresh = new Map(latest.rows.map((row) => [keyOf(row), row]));
  list.rows = list.rows.map((row) => fresh.get(keyOf(row)) ?? row);

  // Rows after the last one that is still on the first page may only have been pushed off it.
  const keys = list.rows.map(keyOf);
  const known = new Set(keys);
  const certain = latest.next ? keys.slice(0, keys.findLastIndex((k) => fresh.has(k)) + 1) : keys;
  const show = (changed: Shown<T>) => {
    shown.current = changed;
    render((n) => n + 1);
  };
  const more = async () => {
    const page = await read({ limit: 2 * pageSize, cursor: list.next });
    if (shown.current !== list) return;
    show({ version, rows: [...list.rows, ...rowsOf(page).filter((row) => !known.has(keyOf(row)))], next: nextOf(page) });
  };
  return {
    ...query,
    keyOf,
    version,
    rows: list.rows,
    gone: new Set(missingNodes.value.length > 0 ? [] : certain.filter((k) => !fresh.has(k))),
    added: [...fresh.keys()].filter((k) => !known.has(k)).length,
    update: () => show(latest),
    more: paged && list.next ? more : undefined,
  };
}
