import type { Schema } from "../data/api";
import { count, timestamp } from "../data/format";
import { periodName } from "../data/periods";
import { hrefWith, navigate, useRoute } from "../data/route";
import { Field } from "../ui/form";
import { Card } from "../ui/layout";

type Grid = Schema["RunGrid"];

/** A numeric field of a step's result. */
export interface Measure {
  /** The step's column. */
  step: number;
  field: string;
  name: string;
}

const maxMeasures = 200;

/** Such fields are numbers, but measure nothing. */
const identifier = /^id$|[_.]id$|[a-z]I[dD]$/;

function measuresOf(grid: Grid): Measure[] {
  const found = new Map<string, Measure>();
  for (const { step, numbers = {} } of grid.runs.flatMap((run) => run.cells)) {
    for (const field of Object.keys(numbers).filter((name) => !identifier.test(name))) {
      const name = [grid.steps[step], field].filter(Boolean).join(": ");
      found.set(name, { step, field, name });
    }
  }
  return [...found.values()].sort((a, b) => a.step - b.step).slice(0, maxMeasures);
}

/** Returns the numeric fields of a grid, and the one that the address selects, which by default is the first. */
export function useMeasure(grid?: Grid): { all: Measure[]; chosen?: Measure } {
  const wanted = useRoute().query.get("chart");
  const all = grid ? measuresOf(grid) : [];
  return { all, chosen: all.find(({ name }) => name === wanted) ?? all[0] };
}

export function valueIn(cell: Schema["GridCell"] | undefined, measure?: Measure): number | undefined {
  if (!measure || cell?.step !== measure.step || !Object.hasOwn(cell.numbers ?? {}, measure.field)) return undefined;
  return Number(cell.numbers?.[measure.field]);
}

/** Returns a point for each period, oldest first. Of the runs of one period, the last that has the field counts. */
function pointsOf(grid: Grid, measure: Measure) {
  const points = new Map<string, { name: string; value: number; order: string; job: number }>();
  for (const { period, scheduled_at: at, job = 0, cells } of grid.runs) {
    const value = valueIn(
      cells.find(({ step }) => step === measure.step),
      measure,
    );
    const name = period ? periodName(period) : timestamp(at, grid.zone);
    if (value !== undefined && job > (points.get(name)?.job ?? -1)) points.set(name, { name, value, order: period ?? at, job });
  }
  return [...points.values()].sort((a, b) => Date.parse(a.order) - Date.parse(b.order));
}

/** A bar for each run on the page of a grid. A green run with wrong data often shows only here, as a low count. */
export function ResultChart({ grid }: { grid?: Grid }) {
  const { all, chosen } = useMeasure(grid);
  if (!grid || !chosen) return null;
  const points = pointsOf(grid, chosen);
  const sorted = points.toSorted((a, b) => a.value - b.value);
  const [lowest, median, highest] = [sorted[0]!, sorted[Math.floor(sorted.length / 2)]!, sorted.at(-1)!];
  const floor = Math.min(lowest.value, 0);
  const height = (value: number) => `${(100 * (value - floor)) / (highest.value - floor || 1)}%`;
  const summary = `Lowest ${count(lowest.value)} (${lowest.name}), median ${count(median.value)}, highest ${count(highest.value)}`;
  return (
    <Card
      title="Results"
      actions={
        <div class="inline-fields">
          <Field
            label="Field"
            options={all.map(({ name }) => [name, name])}
            value={chosen.name}
            onChange={(chart) => navigate(hrefWith({ chart }))}
          />
        </div>
      }
    >
      <div class="stack tight">
        <div class="result-bars" role="img" aria-label={`${chosen.name} by period. ${summary}`}>
          {points.map(({ name, value }) => (
            <span key={name} title={`${name}: ${count(value)}`}>
              <i class={value < median.value / 2 ? "warn" : "info"} style={{ height: height(value) }} />
            </span>
          ))}
        </div>
        <div class="row spread muted small">
          <span>{points[0]?.name}</span>
          {points.length > 1 && <span>{points.at(-1)?.name}</span>}
        </div>
      </div>
      <p class="small">{summary}</p>
    </Card>
  );
}
