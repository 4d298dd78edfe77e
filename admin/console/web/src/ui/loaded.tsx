import { CloudOff, Lock, RefreshCw, SearchX, TriangleAlert } from "lucide";
import type { ComponentChildren } from "preact";
import { Problem, refreshAll } from "../data/api";
import { count } from "../data/format";
import type { Query } from "../data/query";
import type { Rows } from "../data/rows";
import { Button } from "./button";
import { Empty, Skeleton } from "./layout";
import { Table, type Column, type Selection } from "./table";
import { toast } from "./toast";

/** Explains why something could not be loaded. */
export function Failure({ error, retry, missing }: { error: Error; retry: () => void; missing?: string }) {
  const status = error instanceof Problem ? error.status : 500;
  if (status === 404)
    return (
      <Empty icon={SearchX} title="Not found">
        {missing ?? error.message}
      </Empty>
    );
  if (status === 403)
    return (
      <Empty icon={Lock} title="Not allowed">
        {error.message}
      </Empty>
    );
  if (status === 422)
    return (
      <Empty icon={TriangleAlert} tone="warn" title="Check the search">
        {error.message}
      </Empty>
    );
  return (
    <Empty
      icon={CloudOff}
      tone="bad"
      title="Could not load this"
      action={
        <Button icon={RefreshCw} onClick={retry}>
          Try again
        </Button>
      }
    >
      {error.message}
    </Empty>
  );
}

/** Marks data whose refresh failed or is far off, without moving it. */
function Outdated({ query }: { query: Query<unknown> }) {
  if (!query.error && query.slow)
    return (
      <Button class="outdated" icon={RefreshCw} onClick={refreshAll}>
        Updates are delayed. Refresh now
      </Button>
    );
  return (
    query.error && (
      <Button class="outdated" icon={CloudOff} label={`Out of date. ${query.error.message}`} onClick={query.reload}>
        Out of date
      </Button>
    )
  );
}

interface LoadedProps<T> {
  query: Query<T>;
  lines?: number;
  /** What to say if it does not exist. */
  missing?: string;
  children: (data: T) => ComponentChildren;
}

/** Shows a skeleton, then the answer of a query or its failure. */
export function Loaded<T>({ query, lines, missing, children }: LoadedProps<T>) {
  const removed = query.error instanceof Problem && query.error.status === 404;
  if (query.data !== undefined && !removed)
    return (
      <>
        {children(query.data)}
        <Outdated query={query} />
      </>
    );
  return query.error ? <Failure error={query.error} retry={query.reload} missing={missing} /> : <Skeleton lines={lines} />;
}

interface ListProps<T> {
  name: string;
  list: Rows<T>;
  columns: Column<T>[];
  selection?: Selection;
  empty: ComponentChildren;
}

/** A table of a list's rows, with its loading, empty and failed states. */
export function List<T>({ name, list, columns, selection, empty }: ListProps<T>) {
  const { rows = [], added, gone, more } = list;
  const news = [added > 0 && `${count(added)} new`, gone.size > 0 && `${count(gone.size)} gone`].filter(Boolean).join(", ");
  return (
    <Loaded query={list}>
      {() => (
        <div class="table-holder">
          {news && <Button kind="primary" class="table-update" icon={RefreshCw} onClick={list.update}>{`Update list: ${news}`}</Button>}
          {rows.length === 0 ? (
            empty
          ) : (
            <Table name={name} columns={columns} rows={rows} keyOf={list.keyOf} selection={selection} gone={gone} />
          )}
          {more && (
            <div class="card-footer">
              <Button kind="quiet" onClick={() => void more().catch((error: Error) => toast(error.message, "bad"))}>
                {rows.length === 0 ? "Search further back" : "Show more"}
              </Button>
            </div>
          )}
        </div>
      )}
    </Loaded>
  );
}
