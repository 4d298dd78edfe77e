import { plural } from "../data/format";
import type { Part, Scan } from "../data/scan";
import { Button } from "../ui/button";
import { Notice } from "../ui/layout";
import { Bar } from "../ui/state";

export interface LeftOut {
  unevaluated?: number;
  unevaluated_at_least?: boolean;
  filter_warnings?: string[];
}

/** Names the likely mistakes in a filter. */
export function FilterWarnings({ of }: { of: LeftOut | null | undefined }) {
  return (of?.filter_warnings ?? []).map((text) => (
    <Notice key={text} tone="warn">
      <span class="wrap">{text}</span>
    </Notice>
  ));
}

/** Counts the jobs that a list or a plan leaves out because it is not known whether they match, after the filter's warnings. */
export function Unevaluated({ of, noun = "job" }: { of: LeftOut | null | undefined; noun?: string }) {
  if (!of?.unevaluated && !of?.unevaluated_at_least) return <FilterWarnings of={of} />;
  const jobs = of.unevaluated
    ? `${plural(of.unevaluated, noun, undefined, of.unevaluated_at_least)} could not be`
    : `Some ${noun}s may not have been`;
  return (
    <>
      <FilterWarnings of={of} />
      <Notice tone="warn">
        {`${jobs} evaluated. A condition never selects a ${noun} if the data that it needs is hidden, encrypted or was not kept.`}
      </Notice>
    </>
  );
}

/** Says that a scan has not seen all jobs, and lets the reader stop or continue it. */
export function ScanProgress({ scan: { data, state, failure, stop, resume } }: { scan: Scan<Part> }) {
  if (!data || state === "complete" || state === "full") return null;
  const running = state === "running";
  const [total, left] = [Math.max(...data.map((part) => part.remaining ?? 0)), data.at(-1)?.remaining ?? 0];
  const sentences = [
    running ? "Still searching." : "Stopped.",
    failure?.message,
    "This is only a part of the result: older jobs have not been examined.",
  ];
  return (
    <Notice tone={running ? "info" : "warn"}>
      <div class="row">
        <span class="grow" role="status">
          {sentences.filter(Boolean).join(" ")}
        </span>
        <Button onClick={running ? stop : resume}>{running ? "Stop" : "Continue"}</Button>
      </div>
      {total > 0 && <Bar total={total} parts={[{ name: "examined", count: total - left, tone: "info" }]} />}
    </Notice>
  );
}
