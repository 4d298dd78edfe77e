import { useEffect, useRef, useState } from "preact/hooks";
import { get, type Schema } from "../data/api";
import { count, label } from "../data/format";
import { useLoad, useQuery } from "../data/query";
import { Field } from "../ui/form";
import { Notice } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { VirtualList } from "../ui/virtual";
import { Node } from "./tree-node";

type Child = Schema["JobSummary"];

/** The number of rows that an opened fold shows at once. */
export const listHeight = 12;

const pageSize = 100;

interface Source {
  id: number;
  state: string;
}

/** Reads a page. Positions in a long list are estimates, so it continues from the previous page if that is known. */
async function readPage(source: Source, page: number, previous: Child[] | undefined, signal: AbortSignal): Promise<Child[]> {
  const rows: Child[] = [];
  let cursor = previous?.at(-1)?.id;
  do {
    const from = cursor ? { cursor } : { position: page * pageSize };
    const { children, next } = await get("/jobs/{id}/children", { ...source, ...from, limit: pageSize - rows.length }, signal);
    rows.push(...children);
    cursor = next;
  } while (cursor && rows.length < pageSize);
  return rows;
}

function Rows({ source, first, end }: { source: Source; first: number; end: number }) {
  const pages = useRef(new Map<number, Child[]>());
  // While the scrollbar is dragged, only the places where it rests are read.
  const wanted = [...new Set([first, end - 1].map((index) => Math.floor(index / pageSize)))].join();
  const [settled, setSettled] = useState(wanted);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(wanted), 60);
    return () => clearTimeout(timer);
  }, [wanted]);
  const load = async (signal: AbortSignal) => {
    for (const page of settled.split(",").map(Number)) {
      pages.current.set(page, await readPage(source, page, pages.current.get(page - 1), signal));
      pages.current = new Map([...pages.current].filter(([other]) => Math.abs(other - page) <= 5));
    }
  };
  // A list of one state would shift whenever a job left it.
  const { error } = useLoad(settled, load, { every: source.state ? "never" : 5 });
  if (error)
    return (
      <li>
        <Notice tone="bad">{error.message}</Notice>
      </li>
    );
  return Array.from({ length: end - first }, (_, i) => {
    const index = first + i;
    const page = pages.current.get(Math.floor(index / pageSize));
    const job = page?.[index % pageSize];
    const lead = <span class="position">{count(index + 1)}</span>;
    return (
      <li key={index} aria-busy={!page}>
        {job ? (
          <Node descend job={job} lead={lead} />
        ) : (
          <div class="node">
            {lead}
            <span class="node-note">{page ? "No more children" : "Loading…"}</span>
          </div>
        )}
      </li>
    );
  });
}

const states = ["dead", "running", "ready", "scheduled", "waiting", "completed", "cancelled"];

/** All children of a job, or those in one state, oldest first. */
export function ChildList({ parent, name }: { parent: number; name: string }) {
  const [state, setState] = useState("");
  const source = { id: parent, state };
  const size = useQuery("/jobs/{id}/children", { ...source, limit: 1 }, { every: state ? "never" : 10 });
  return (
    <>
      <div class="row inline-fields child-filter">
        <Field
          label="State"
          options={[["", "Any"], ...states.map((s): [string, string] => [s, label(s)])]}
          value={state}
          onChange={setState}
        />
        {size.data && <span class="muted">{`${size.data.estimated ? "About " : ""}${count(size.data.total)}, oldest first`}</span>}
      </div>
      <Loaded query={size} lines={3}>
        {({ total }) =>
          total > 0 && (
            <VirtualList key={state} name={name} total={total} height={listHeight}>
              {(first, end) => <Rows source={source} first={first} end={end} />}
            </VirtualList>
          )
        }
      </Loaded>
    </>
  );
}
