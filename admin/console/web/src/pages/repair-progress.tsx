import type { Schema } from "../data/api";
import { count, plural, sum } from "../data/format";
import { periodName } from "../data/periods";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { Button } from "../ui/button";
import { Card, Notice } from "../ui/layout";
import { State } from "../ui/state";
import { Table, type Column } from "../ui/table";
import { graphLink, RepairGraph } from "./pipeline-graph";
import { scheduleLink } from "./schedule-dialog";

type Pipeline = Schema["ScheduleProgress"];

function describeCounts({ counts }: Pipeline): string {
  return Object.entries(counts)
    .map(([state, n]) => `${count(n)} ${state}`)
    .join(", ");
}

/** An outdated run links to its day in the graph, which says why, and offers to accept it. */
function Runs({ pipeline: { schedule, runs, counts } }: { pipeline: Pipeline }) {
  const unlisted = sum(Object.values(counts)) - runs.length;
  return (
    <div class="row pipeline-chips">
      {runs.map(({ period, tree, state }, i) => {
        const name = periodName(period) || "Other params";
        const link = tree && state !== "outdated" ? href(`/trees/${tree}`) : graphLink(schedule, period);
        return (
          <a key={i} href={link} title={state} aria-label={`${name}: ${state}`}>
            <State state={state} text={name} />
          </a>
        );
      })}
      {unlisted > 0 && <span class="muted">{`and ${count(unlisted)} more`}</span>}
    </div>
  );
}

const columns: Column<Pipeline>[] = [
  {
    name: "Pipeline",
    cell: ({ schedule }) => (
      <a class="pipeline-name" href={scheduleLink(schedule)}>
        {schedule}
      </a>
    ),
  },
  { name: "State", cell: ({ state }) => <State state={state} /> },
  { name: "Periods", kind: "main", cell: (pipeline) => <Runs pipeline={pipeline} /> },
  { name: "Runs", cell: describeCounts },
];

/** Reads the scheduled runs of an operation, if it is a rerun. */
export function useRepair(bulk?: Schema["Bulk"]): Pipeline[] {
  return useQuery("/bulks/{id}/schedules", bulk?.rerun ? { id: bulk.id } : null, { every: 2, poll: true }).data?.schedules ?? [];
}

/** The bar counts an outdated run as completed, so this stands above it. */
export function OutdatedRuns({ pipelines }: { pipelines: Pipeline[] }) {
  const first = pipelines.find(({ counts }) => counts.outdated);
  if (!first) return null;
  const total = sum(pipelines.map(({ counts }) => counts.outdated ?? 0));
  const period = first.runs.find(({ state }) => state === "outdated")?.period;
  return (
    <Notice tone="warn">
      <div class="row finding">
        <span class="grow">{`${plural(total, "completed run has", "completed runs have")} outdated steps.`}</span>
        <Button href={graphLink(first.schedule, period)}>Show why</Button>
      </div>
    </Notice>
  );
}

/** The scheduled runs of a bulk rerun: the picture of its plan, and each pipeline's periods. */
export function RepairProgress({ pipelines }: { pipelines: Pipeline[] }) {
  if (pipelines.length === 0) return null;
  const nodes = pipelines.map(({ schedule, state }) => ({ name: schedule, mark: state }));
  const linkTo = (name: string) => graphLink(name, pipelines.find(({ schedule }) => schedule === name)?.runs[0]?.period);
  return (
    <Card flush title="Pipelines">
      <RepairGraph nodes={nodes} linkTo={linkTo} />
      <Table name="Runs by pipeline" columns={columns} rows={pipelines} keyOf={({ schedule }) => schedule} />
    </Card>
  );
}
