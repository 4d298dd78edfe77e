import type { Schema } from "../data/api";
import { label } from "../data/format";
import { periodName } from "../data/periods";
import { look } from "../ui/state";

type Period = NonNullable<Schema["Schedule"]["recent"]>[number];

/** The marks of a strip. They differ in shape as well as in color. */
const marks = ["completed", "incomplete", "outdated", "running", "waiting", "failed", "missing", "given_up", "other"];

function markOf(period: Period): string {
  if (period.state === "completed" && period.outdated) return "outdated";
  if (period.state === "completed" && period.partial) return "incomplete";
  if (marks.includes(period.state)) return period.state;
  return period.missing ? "missing" : "other";
}

function describe({ period, state, missing, partial, outdated }: Period): string {
  const notes = [label(state).toLowerCase(), missing && "missing", partial && "without some jobs", outdated && "outdated"];
  return `${periodName(period)}: ${notes.filter(Boolean).join(", ")}`;
}

function Mark({ mark, title }: { mark: string; title?: string }) {
  return <i class={look(mark)[0]} data-mark={mark} title={title} />;
}

/** A schedule's recent periods, oldest first. */
export function PeriodStrip({ periods }: { periods: Period[] }) {
  if (periods.length === 0) return <span class="muted">None</span>;
  const others = periods.filter((period) => markOf(period) !== "completed");
  const completed = periods.filter(({ state }) => state === "completed");
  const summary = [`${completed.length} of ${periods.length} completed`, ...others.map(describe)].join("; ");
  return (
    <span class="strip" role="img" aria-label={summary}>
      {periods.map((period, i) => (
        <Mark key={i} mark={markOf(period)} title={describe(period)} />
      ))}
    </span>
  );
}

export function StripLegend() {
  return (
    <ul class="row graph-bar strip-legend muted" aria-label="Legend">
      {marks.map((mark) => (
        <li key={mark} class="row">
          <span class="strip">
            <Mark mark={mark} />
          </span>
          {mark === "other" ? "Skipped, cancelled or unknown" : label(mark)}
        </li>
      ))}
      <li class="graph-hint">Oldest first</li>
    </ul>
  );
}
