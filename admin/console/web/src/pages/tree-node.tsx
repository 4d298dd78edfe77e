import type { ComponentChildren } from "preact";
import type { Schema } from "../data/api";
import { count, plural, sum } from "../data/format";
import { href } from "../data/route";
import { Bar, JobState, stateParts, type Part } from "../ui/state";

type Child = Omit<Schema["Branch"], "children">;

/** Returns a job's children by state. */
export function childParts({ counters }: Pick<Child, "counters">): Part[] {
  return counters
    ? stateParts({ live: counters.pending, completed: counters.completed, dead: counters.dead, cancelled: counters.cancelled })
    : [];
}

export function total(parts: Part[]): number {
  return sum(parts.map((part) => part.count));
}

/** A bar, and how many of its jobs have completed. */
function NodeProgress({ parts, atLeast }: { parts: Part[]; atLeast?: boolean }) {
  const completed = parts.find((part) => part.name === "completed")?.count ?? 0;
  return (
    parts.length > 0 && (
      <>
        <span class="node-count">{`${count(completed)} / ${count(total(parts), atLeast)}`}</span>
        <Bar parts={parts} />
      </>
    )
  );
}

/** Says how far a paged job has got. */
export function pagesText({ read, items, more }: Schema["Pages"]): string {
  return `${plural(read, "page")} with ${plural(items, "item")}${more ? " so far" : ""}`;
}

interface Props {
  job: Child & { children?: Child[] };
  /** What precedes the name. */
  lead: ComponentChildren;
  blocking?: boolean;
  /** The job that the reader came from. */
  current?: boolean;
  /** Links a parent to its branch, instead of to its details. */
  descend?: boolean;
  /** Omits the count of its descendants, because the page has the one count of the tree. */
  uncounted?: boolean;
}

/** One job of a tree. */
export function Node({ job, lead, blocking, current, descend, uncounted }: Props) {
  const subtree = job.summary?.subtree;
  const parts = subtree
    ? stateParts({ live: subtree.live, completed: subtree.completed, dead: subtree.dead, cancelled: subtree.cancelled })
    : childParts(job);
  return (
    <div class={current ? "node current" : "node"} aria-current={current || undefined}>
      {lead}
      <a class="node-name" href={href(`/${descend && parts.length > 0 ? "trees" : "jobs"}/${job.id}`)}>
        <span>{job.kind}</span> <span class="muted">{`#${job.id}`}</span> {job.key && <span class="muted">{job.key}</span>}
      </a>
      <JobState job={job} />
      {blocking && job.state === "dead" && <strong class="bad toned small">Blocks the tree</strong>}
      {job.children?.some((child) => child.after) && <a href={href(`/trees/${job.id}`, { tab: "graph" })}>Show graph</a>}
      <code class="node-note" title={job.last_error}>
        {(job.state !== "completed" && job.last_error) || (job.after && `after ${job.after.join(", ")}`)}
      </code>
      {job.pages?.more ? (
        <span class="node-count">{pagesText(job.pages)}</span>
      ) : (
        <NodeProgress parts={uncounted ? [] : parts} atLeast={subtree?.at_least} />
      )}
    </div>
  );
}
