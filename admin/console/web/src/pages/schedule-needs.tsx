import { useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { plural } from "../data/format";
import { groupBy } from "../data/needs";
import { Button } from "../ui/button";
import { Card } from "../ui/layout";
import { State } from "../ui/state";
import { scheduleLink } from "./schedule-dialog";

type Need = Schema["ScheduleNeed"];

/** How many pipelines, and needs of each, are listed at first. */
const few = 3;

function needed({ needs_step, previous, latest, from, to }: Need): string {
  if (previous) return "the period before";
  return [needs_step || "the whole run", latest && "(latest)", from && `from ${from}`, to && `to ${to}`].filter(Boolean).join(" ");
}

function describe(needs: Need[], all: boolean): string {
  const shown = all ? needs : needs.slice(0, few);
  const parts = groupBy(shown, needed).map(
    (group) => `${group.map(({ step }) => step).join(", ")} ${group.length > 1 ? "need" : "needs"} ${needed(group[0])}`,
  );
  return parts.join("; ") + (!all && needs.length > few ? `; and ${needs.length - few} more` : "");
}

/** Lists needs by the pipeline at their other end. */
function Pipelines({ title, needs = [], end }: { title: string; needs?: Need[]; end: "schedule" | "needs_schedule" }) {
  const [all, setAll] = useState(false);
  const unknownFirst = needs.toSorted((a, b) => Number(!a.unknown) - Number(!b.unknown));
  const groups = groupBy(unknownFirst, (need) => need[end]);
  if (groups.length === 0) return null;
  const long = groups.length > few || groups.some((group) => group.length > few);
  return (
    <Card
      title={`${title} ${plural(groups.length, "pipeline")}`}
      actions={
        long && (
          <Button kind="quiet" expanded={all} onClick={() => setAll(!all)}>
            {all ? "Show fewer" : "Show all"}
          </Button>
        )
      }
    >
      <ul class="pipeline-list" aria-label={title}>
        {(all ? groups : groups.slice(0, few)).map((group) => {
          const { [end]: name, unknown } = group[0];
          return (
            <li key={name} class={all && group.length > few ? "wrap long" : "wrap"}>
              <a href={scheduleLink(name)}>{name}</a> {unknown && <State state="failed" text="Not found" />}
              <div class="muted small">{describe(group, all)}</div>
            </li>
          );
        })}
      </ul>
    </Card>
  );
}

/** What the steps of a schedule need, and what needs them. */
export function ScheduleNeeds({ detail }: { detail?: Schema["ScheduleDetail"] }) {
  if (!detail?.needs && !detail?.needed_by) return null;
  return (
    <div class="schedule-needs">
      <Pipelines title="Needs" needs={detail.needs} end="needs_schedule" />
      <Pipelines title="Needed by" needs={detail.needed_by} end="schedule" />
    </div>
  );
}
