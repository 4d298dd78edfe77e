import { ChevronDown, ChevronRight, RefreshCw } from "lucide";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { count, plural } from "../data/format";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { jobName } from "../data/runs";
import { Button } from "../ui/button";
import { Icon } from "../ui/icon";
import { Bar, look, stateOf, stateParts, type Part } from "../ui/state";
import { VirtualList } from "../ui/virtual";
import { ChildList, listHeight } from "./child-list";
import { childParts, Node, total } from "./tree-node";

type Branch = Schema["Branch"];

/** Siblings of one kind are folded if there are more than this many. */
const maxUnfolded = 4;

/** Which jobs are drawn where. It outlasts refreshes, which only change what the rows say. */
interface Layout {
  job: Branch;
  rows: (Layout | Fold)[];
}

/** Siblings that share a row: those of one kind or, if there are too many to read at once, all. */
interface Fold {
  kind?: string;
  members: Branch[];
  /** Some of that kind have rows of their own. */
  isRest?: boolean;
}

function flatten(branch: Branch): Branch[] {
  return [branch, ...branch.children.flatMap(flatten)];
}

function contains(branch: Branch, id: string | null): boolean {
  return String(branch.id) === id || branch.children.some((child) => contains(child, id));
}

/** Arranges a branch. The jobs in pinned, and their ancestors, get rows of their own. */
function arrange(job: Branch, pinned: (string | null)[]): Layout {
  const isPinned = (child: Branch) => pinned.some((id) => contains(child, id));
  const own = (children: Branch[]) => children.map((child) => arrange(child, pinned));
  if (job.closed || Object.keys(job.hidden ?? {}).length > 0) {
    const notable = job.children.filter((child, i) => isPinned(child) || (i < maxUnfolded && child.state !== "completed"));
    return { job, rows: [...own(notable), { members: [] }] };
  }
  const kinds = Map.groupBy(
    job.children.toSorted((a, b) => a.id - b.id),
    (child) => child.kind,
  );
  const rows = [...kinds].flatMap(([kind, siblings]): Layout["rows"] => {
    if (siblings.length <= maxUnfolded) return own(siblings);
    return [
      ...own(siblings.filter(isPinned)),
      { kind, members: siblings.filter((child) => !isPinned(child)), isRest: siblings.some(isPinned) },
    ];
  });
  return { job, rows };
}

/** Returns the ids that a layout draws. */
function drawn(layout: Layout): string[] {
  return [String(layout.job.id), ...layout.rows.flatMap((row) => ("job" in row ? drawn(row) : row.members.map((job) => String(job.id))))];
}

interface View {
  /** Returns a job as it is now. */
  latest: (job: Branch) => Branch;
  blocker: string | null;
  current: string | null;
}

function Toggle({ open, name, onClick }: { open: boolean; name: string; onClick: () => void }) {
  return (
    <Button
      kind="quiet"
      icon={open ? ChevronDown : ChevronRight}
      expanded={open}
      label={`${open ? "Collapse" : "Expand"} ${name}`}
      onClick={onClick}
    />
  );
}

function Leaf({ job }: { job: Branch }) {
  const [tone, icon] = look(stateOf(job));
  return (
    <span class={`spacer ${tone}`}>
      <Icon of={icon} />
    </span>
  );
}

function tally(jobs: Branch[]): Part[] {
  return stateParts(Object.fromEntries([...Map.groupBy(jobs, (job) => job.state)].map(([state, list]) => [state, list.length])));
}

function FoldRow({ parent, fold, view }: { parent: Branch; fold: Fold; view: View }) {
  const [open, setOpen] = useState(false);
  const members = fold.members.map(view.latest);
  const parts = fold.kind === undefined ? childParts(parent) : tally(members);
  const name =
    fold.kind === undefined
      ? `All ${plural(total(parts), "child", "children")}`
      : `${count(members.length)} ${fold.isRest ? "more" : "×"} ${fold.kind}`;
  return (
    <li>
      <div class="node">
        <Toggle open={open} name={name} onClick={() => setOpen(!open)} />
        <span class="node-name">{name}</span>
        <span class="node-note">{parts.map((part) => `${count(part.count)} ${part.name}`).join(", ")}</span>
        <Bar parts={parts} />
      </div>
      {open &&
        (fold.kind === undefined ? (
          <ChildList parent={parent.id} name={name} />
        ) : (
          <VirtualList name={name} total={members.length} height={listHeight}>
            {(first, end) =>
              members.slice(first, end).map((job) => (
                <li key={String(job.id)}>
                  <Node descend job={job} lead={<Leaf job={job} />} />
                </li>
              ))
            }
          </VirtualList>
        ))}
    </li>
  );
}

function BranchRow({ layout, view, top }: { layout: Layout; view: View; top?: boolean }) {
  const job = view.latest(layout.job);
  const [open, setOpen] = useState(top || layout.job.state !== "completed" || contains(layout.job, view.current));
  const blocking = contains(layout.job, view.blocker);
  const lead =
    layout.rows.length > 0 ? <Toggle open={open} name={`${job.kind} #${job.id}`} onClick={() => setOpen(!open)} /> : <Leaf job={job} />;
  return (
    <li class={blocking ? "blocking" : undefined}>
      <Node
        uncounted={top}
        job={job}
        lead={lead}
        blocking={blocking && String(job.id) === view.blocker}
        current={String(job.id) === view.current}
      />
      {open && (layout.rows.length > 0 || job.gone) && (
        <ul class="branches">
          {layout.rows.map((row) =>
            "job" in row ? (
              <BranchRow key={String(row.job.id)} layout={row} view={view} />
            ) : (
              <FoldRow key={`fold ${row.kind}`} parent={job} fold={row} view={view} />
            ),
          )}
          {job.gone && (
            <li>
              <div class="node">
                <span class="node-note">{`${plural(job.gone, "finished child", "finished children")}, no longer in the history`}</span>
              </div>
            </li>
          )}
        </ul>
      )}
    </li>
  );
}

/** Says where a job is that is too deep, or has too many siblings, to be drawn. */
function PathTo({ id }: { id: string }) {
  const path = useQuery("/jobs/{id}/path", { id }, { every: "never" }).data?.path ?? [];
  return (
    <nav class="crumbs tree-path" aria-label={`Path to job ${id}`}>
      {`Path to #${id}:`}
      {path.map((job, i) => [
        i > 0 && <Icon of={ChevronRight} />,
        <a key={String(job.id)} href={href(`/${i < path.length - 1 ? "trees" : "jobs"}/${job.id}`)}>
          <span>{jobName(job)}</span> {`#${job.id}`}
        </a>,
      ])}
    </nav>
  );
}

/** Draws a branch, with the path to the dead letter that blocks it. current is a job to point out. */
export function TreePicture({ top, current }: { top: Branch; current: string | null }) {
  const blocker = top.stalled_by ? String(top.stalled_by) : null;
  const fresh = arrange(top, [blocker, current]);
  const [layout, setLayout] = useState(fresh);
  const jobs = new Map(flatten(top).map((job) => [String(job.id), job]));
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => box.current?.querySelector(".current")?.scrollIntoView({ block: "nearest" }), []);
  return (
    <div class="table-holder">
      {drawn(fresh).join() !== drawn(layout).join() && (
        <Button kind="primary" class="table-update" icon={RefreshCw} onClick={() => setLayout(fresh)}>
          Update the tree
        </Button>
      )}
      {current && !drawn(layout).includes(current) && <PathTo id={current} />}
      <div ref={box} class="tree">
        <ul>
          <BranchRow top layout={layout} view={{ latest: (job) => jobs.get(String(job.id)) ?? job, blocker, current }} />
        </ul>
      </div>
    </div>
  );
}
