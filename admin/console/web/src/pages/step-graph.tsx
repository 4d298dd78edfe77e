import { useEffect, useMemo, useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { count, duration, plural } from "../data/format";
import { draw, type Shape } from "../data/graph";
import { hrefWith } from "../data/route";
import { Graph } from "../ui/graph";
import { look, State, stateOf } from "../ui/state";
import { childParts, total } from "./tree-node";

export type Step = Omit<Schema["Branch"], "children">;

export function stepName(step: Pick<Step, "id" | "key">): string {
  return step.key ?? `#${step.id}`;
}

/** The time of a step's last attempt or, if it has children, since the first of them started. */
function Elapsed({ step: { state, summary, blocked } }: { step: Step }) {
  const spans = summary ? [summary, ...(summary.groups ?? [])] : [];
  const times = (name: "started_at" | "ended_at") => spans.flatMap((span) => (span[name] ? Date.parse(span[name]) : []));
  const running = state === "running" || summary?.groups?.some((group) => group.state === "running");
  const [, tick] = useState(0);
  useEffect(() => {
    const timer = running ? setInterval(() => tick((n) => n + 1), 1000) : undefined;
    return () => clearInterval(timer);
  }, [running]);
  const seconds = ((running ? Date.now() : Math.max(...times("ended_at"))) - Math.min(...times("started_at"))) / 1000;
  return !blocked && Number.isFinite(seconds) && <span class="muted">{duration(running ? Math.floor(seconds) : seconds)}</span>;
}

/** Whether a step has failed itself or through a descendant, rather than with its tree. */
function failed(step: Step): boolean {
  return stateOf(step) === "stalled" || (step.state === "dead" && !step.optional && !(step.blocked && step.reason === "fail_fast"));
}

/** Returns the failed steps, and all that wait for them, directly or not. */
function blockingPath(steps: Step[], shape: Shape): Set<string> {
  const path = new Set(steps.filter(failed).map((step) => String(step.id)));
  const waiting = steps.filter((step) => step.blocked && step.state !== "cancelled").map((step) => String(step.id));
  for (const id of path) for (const other of waiting) if (shape.get(other)?.includes(id)) path.add(other);
  return path;
}

function StepText({ step, unseen, stuck }: { step: Step; unseen: number; stuck: boolean }) {
  const children = total(childParts(step));
  const done = step.counters?.completed ?? 0;
  return (
    <>
      <span class="step-line">
        <strong>{stepName(step)}</strong>
        {unseen > 0 && <span class="muted" title={`${plural(unseen, "dependency", "dependencies")} not shown`}>{`+${unseen}`}</span>}
      </span>
      <span class="step-line muted">
        <span>{step.kind}</span>
        <Elapsed step={step} />
      </span>
      <span class="step-line">
        <State state={step.held && step.place === "live" && step.state !== "running" ? "held" : stateOf(step)} />
        {children > 0 && (
          <span class="muted" title={`${count(done)} of ${plural(children, "child", "children")} completed`}>
            {children < 100 ? `${done}/${children}` : `${Math.floor((100 * done) / children)}%`}
          </span>
        )}
      </span>
      {step.after && <span class="sr-only">{`After ${step.after.join(", ")}.${stuck ? " Waits for a failed step." : ""}`}</span>}
    </>
  );
}

const box = { width: 172, height: 72 };

const arrowKinds = { met: "Finished", unmet: "Waiting", stuck: "Blocked by a failure" };

/** Draws siblings, with an arrow from each dependency. A step is a link that selects it. */
export function StepGraph({ steps, selected }: { steps: Step[]; selected: string | null }) {
  const byID = new Map(steps.toSorted((a, b) => a.id - b.id).map((step) => [String(step.id), step]));
  const byKey = new Map([...byID].map(([id, step]) => [step.key, id]));
  const shape: Shape = new Map([...byID].map(([id, step]) => [id, (step.after ?? []).flatMap((key) => byKey.get(key) ?? [])]));
  // eslint-disable-next-line react-hooks/exhaustive-deps -- a job's dependencies never change, so the ids determine the shape
  const drawing = useMemo(() => draw(shape, box), [[...byID.keys()].join()]);
  const path = blockingPath(steps, shape);
  const notable = steps.find(failed) ?? steps.find((step) => step.place === "live" && !step.blocked);
  const node = (id: string) => {
    const step = byID.get(id)!;
    const unseen = (step.after?.length ?? 0) - (shape.get(id)?.length ?? 0);
    return {
      class: look(stateOf(step))[0] + (failed(step) ? " failed" : path.has(id) ? " stuck" : ""),
      href: hrefWith({ tab: "graph", job: id }),
      title: `${stepName(step)}: ${step.kind}`,
      content: <StepText step={step} unseen={unseen} stuck={path.has(id) && !failed(step)} />,
    };
  };
  return (
    <Graph
      drawing={drawing}
      name="Steps. The arrow keys move between them."
      kinds={arrowKinds}
      node={node}
      arrow={(from, to) => ({ kind: path.has(from) && path.has(to) ? "stuck" : byID.get(from)?.place === "history" ? "met" : "unmet" })}
      selected={selected}
      notable={String(notable?.id)}
      hint="Select a step for its logs and dependencies."
    />
  );
}
