import { ZoomIn, ZoomOut } from "lucide";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { count, duration, plural } from "../data/format";
import { box, draw, neighbor, type Shape } from "../data/graph";
import { hrefWith } from "../data/route";
import { Button } from "../ui/button";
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

const arrowKinds = { met: "Finished", unmet: "Waiting", stuck: "Blocked by a failure" };

/** Draws siblings, with an arrow from each dependency. A step is a link that selects it. */
export function StepGraph({ steps, selected }: { steps: Step[]; selected: string | null }) {
  const byID = new Map(steps.toSorted((a, b) => a.id - b.id).map((step) => [String(step.id), step]));
  const byKey = new Map([...byID].map(([id, step]) => [step.key, id]));
  const shape: Shape = new Map([...byID].map(([id, step]) => [id, (step.after ?? []).flatMap((key) => byKey.get(key) ?? [])]));
  // eslint-disable-next-line react-hooks/exhaustive-deps -- a job's dependencies never change, so the ids determine the shape
  const drawing = useMemo(() => draw(shape), [[...byID.keys()].join()]);
  const path = blockingPath(steps, shape);
  const [focused, setFocused] = useState<string>();
  const [zoom, setZoom] = useState(1);
  const notable = steps.find(failed) ?? steps.find((step) => step.place === "live" && !step.blocked);
  const entry = [focused, selected, String(notable?.id), drawing.steps[0]?.id].find((id) => id && byID.has(id));

  const frame = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const [view, step] = [frame.current, frame.current?.querySelector<HTMLElement>("[tabindex='0']")];
    if (view && step)
      view.scrollTo(
        zoom * (step.offsetLeft + box.width / 2) - view.clientWidth / 2,
        zoom * (step.offsetTop + box.height / 2) - view.clientHeight / 2,
      );
  }, [zoom]);
  const move = (event: KeyboardEvent, id: string) => {
    if (!event.key.startsWith("Arrow") || event.altKey || event.metaKey || event.ctrlKey) return;
    event.preventDefault();
    frame.current?.querySelector<HTMLElement>(`[data-job="${neighbor(drawing, id, event.key)}"]`)?.focus();
  };
  const arrows = Object.groupBy(drawing.arrows, ({ from, to }): string =>
    path.has(from) && path.has(to) ? "stuck" : byID.get(from)?.place === "history" ? "met" : "unmet",
  );

  return (
    <>
      <div ref={frame} class="graph">
        <div style={{ width: `${drawing.width}px`, height: `${drawing.height}px`, zoom: String(zoom) }}>
          <svg width={drawing.width} height={drawing.height} aria-hidden="true">
            {Object.keys(arrowKinds).map((kind) => (
              <g key={kind} class={kind}>
                <marker id={`arrow-${kind}`} markerUnits="userSpaceOnUse" markerWidth="8" markerHeight="8" refY="4">
                  <polygon points="0,0 8,4 0,8" />
                </marker>
                {arrows[kind]?.map(({ from, to, path }) => (
                  <path key={`${from} ${to}`} d={path} marker-end={`url(#arrow-${kind})`} />
                ))}
              </g>
            ))}
          </svg>
          <ul aria-label="Steps. The arrow keys move between them.">
            {drawing.steps.map(({ id, x, y }) => {
              const step = byID.get(id)!;
              return (
                <li key={id}>
                  <a
                    class={`step ${look(stateOf(step))[0]}${failed(step) ? " failed" : path.has(id) ? " stuck" : ""}`}
                    style={{ left: `${x}px`, top: `${y}px`, width: `${box.width}px`, height: `${box.height}px` }}
                    href={hrefWith({ tab: "graph", job: id })}
                    title={`${stepName(step)}: ${step.kind}`}
                    data-job={id}
                    aria-current={id === selected || undefined}
                    tabIndex={id === entry ? 0 : -1}
                    onFocus={() => setFocused(id)}
                    onKeyDown={(event) => move(event, id)}
                  >
                    <StepText
                      step={step}
                      unseen={(step.after?.length ?? 0) - (shape.get(id)?.length ?? 0)}
                      stuck={path.has(id) && !failed(step)}
                    />
                  </a>
                </li>
              );
            })}
          </ul>
        </div>
      </div>
      <div class="row graph-bar muted">
        {Object.entries(arrowKinds).map(
          ([kind, text]) =>
            arrows[kind] && (
              <span key={kind} class={`arrow-key ${kind}`}>
                {text}
              </span>
            ),
        )}
        <span class="graph-hint">
          {drawing.omitted > 0 && `${plural(drawing.omitted, "arrow is", "arrows are")} not drawn. `}
          Select a step for its logs and dependencies.
        </span>
        <span class="row">
          <Button kind="quiet" icon={ZoomOut} label="Zoom out" onClick={() => setZoom(Math.max(zoom - 0.25, 0.25))} />
          <Button kind="quiet" icon={ZoomIn} label="Zoom in" onClick={() => setZoom(Math.min(zoom + 0.25, 1.5))} />
        </span>
      </div>
    </>
  );
}
