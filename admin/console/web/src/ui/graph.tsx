import { ZoomIn, ZoomOut } from "lucide";
import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { plural } from "../data/format";
import { neighbor, type Drawing } from "../data/graph";
import { Button } from "./button";

export interface NodeLook {
  class: string;
  title: string;
  /** Without a link, the node only shows something. */
  href?: string;
  content: ComponentChildren;
}

export interface ArrowLook {
  /** One of the graph's kinds. */
  kind: string;
  /** Where it has heads. By default, only at its right end. */
  heads?: "left" | "both";
}

interface Props {
  drawing: Drawing;
  /** What the nodes are, for a screen reader. */
  name: string;
  /** The kinds of arrows, which are classes, with their texts for the legend. */
  kinds: Record<string, string>;
  node: (id: string) => NodeLook;
  arrow: (from: string, to: string) => ArrowLook;
  selected?: string | null;
  /** The node that is scrolled into view, unless one is selected. */
  notable?: string;
  hint?: string;
  /** The lowest zoom to which the drawing shrinks by itself, so that it fits. If that is 0, it never scrolls. */
  minFit?: number;
}

/** Draws nodes over a picture of their arrows. The nodes are one stop for the Tab key, within which the arrow keys move. */
export function Graph({ drawing, name, kinds, node, arrow, selected, notable, hint, minFit = 1 }: Props) {
  const { box } = drawing;
  const markers = useId();
  const [focused, setFocused] = useState<string>();
  const [chosenZoom, setZoom] = useState<number>();
  const [room, setRoom] = useState(Infinity);
  const zoom = chosenZoom ?? Math.min(Math.max(room / drawing.width, minFit), 1);
  const entry = [focused, selected, notable, drawing.steps[0]?.id].find((id) => drawing.steps.some((step) => step.id === id));

  const frame = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const view = frame.current!;
    const measure = () => setRoom(view.offsetWidth - 1);
    const observer = new ResizeObserver(() => requestAnimationFrame(measure));
    observer.observe(view);
    measure();
    return () => observer.disconnect();
  }, []);
  useLayoutEffect(() => {
    const [view, step] = [
      frame.current,
      frame.current?.querySelector<HTMLElement>("[aria-current]") ?? frame.current?.querySelector<HTMLElement>("[tabindex='0']"),
    ];
    if (view && step)
      view.scrollTo(
        zoom * (step.offsetLeft + box.width / 2) - view.clientWidth / 2,
        zoom * (step.offsetTop + box.height / 2) - view.clientHeight / 2,
      );
  }, [zoom, box, room, selected, drawing.width]);
  const move = (event: KeyboardEvent, id: string) => {
    if (!event.key.startsWith("Arrow") || event.altKey || event.metaKey || event.ctrlKey) return;
    event.preventDefault();
    frame.current?.querySelector<HTMLElement>(`[data-node="${neighbor(drawing, id, event.key)}"]`)?.focus();
  };
  const arrows = Object.groupBy(
    drawing.arrows.map((line) => ({ ...line, ...arrow(line.from, line.to) })),
    ({ kind }) => kind,
  );

  return (
    <>
      <div ref={frame} class={minFit === 0 ? "graph whole" : "graph"}>
        <div style={{ width: `${drawing.width}px`, height: `${drawing.height}px`, zoom: String(zoom) }}>
          <svg width={drawing.width} height={drawing.height} aria-hidden="true">
            {Object.keys(kinds).map((kind) => (
              <g key={kind} class={kind}>
                {Object.entries({ right: "0,0 8,4 0,8", left: "8,0 0,4 8,8" }).map(([side, points]) => (
                  <marker
                    key={side}
                    id={`${markers}-${kind}-${side}`}
                    markerUnits="userSpaceOnUse"
                    markerWidth="8"
                    markerHeight="8"
                    refY="4"
                  >
                    <polygon points={points} />
                  </marker>
                ))}
                {arrows[kind]?.map(({ from, to, path, heads }) => (
                  <path
                    key={`${from} ${to}`}
                    d={path}
                    marker-start={heads && `url(#${markers}-${kind}-left)`}
                    marker-end={heads === "left" ? undefined : `url(#${markers}-${kind}-right)`}
                  />
                ))}
              </g>
            ))}
          </svg>
          <ul aria-label={name}>
            {drawing.steps.map(({ id, x, y }) => {
              const { href, content, title, ...look } = node(id);
              const style = { left: `${x}px`, top: `${y}px`, width: `${box.width}px`, height: `${box.height}px` };
              const common = { class: `step ${look.class}`, style, title, "data-node": id };
              return (
                <li key={id}>
                  {href ? (
                    <a
                      {...common}
                      href={href}
                      aria-current={id === selected || undefined}
                      tabIndex={id === entry ? 0 : -1}
                      onFocus={({ currentTarget }) => {
                        setFocused(id);
                        // A browser leaves a link where it is if a corner of it shows.
                        if (currentTarget.matches(":focus-visible")) currentTarget.scrollIntoView({ block: "nearest", inline: "nearest" });
                      }}
                      onKeyDown={(event) => move(event, id)}
                    >
                      {content}
                    </a>
                  ) : (
                    <div {...common}>{content}</div>
                  )}
                </li>
              );
            })}
          </ul>
        </div>
      </div>
      {minFit > 0 && (
        <div class="row graph-bar muted">
          {Object.entries(kinds).map(
            ([kind, text]) =>
              arrows[kind] && (
                <span key={kind} class={`arrow-key ${kind}`}>
                  {text}
                </span>
              ),
          )}
          <span class="graph-hint">
            {drawing.omitted > 0 && `${plural(drawing.omitted, "arrow is", "arrows are")} not drawn. `}
            {hint}
          </span>
          <span class="row">
            <Button kind="quiet" icon={ZoomOut} label="Zoom out" onClick={() => setZoom(Math.max(zoom - 0.25, 0.25))} />
            <Button kind="quiet" icon={ZoomIn} label="Zoom in" onClick={() => setZoom(Math.min(zoom + 0.25, 1.5))} />
          </span>
        </div>
      )}
    </>
  );
}
