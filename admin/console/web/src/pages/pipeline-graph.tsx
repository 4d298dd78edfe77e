import { useMemo } from "preact/hooks";
import { urgency } from "../data/calendar";
import { label, plural } from "../data/format";
import { draw } from "../data/graph";
import { Links, maxDrawn, shapeAround, wholeShape } from "../data/links";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { Graph, type ArrowLook } from "../ui/graph";
import { Skeleton } from "../ui/layout";
import { look, State } from "../ui/state";

/** A pipeline on a day, or in a repair. */
export interface PipelineNode {
  name: string;
  /** The mark of its periods, which sets its color. */
  mark: string;
  /** By default, the name of the mark. */
  text?: string;
  /** The status has it as the cause of a wait that needs an operator, or as blocked by one. */
  stuck?: boolean;
}

/** Returns the link to the graph around a pipeline, on the day of a period. */
export function graphLink(focus: string, period?: string): string {
  return href("/pipelines", { day: period?.slice(0, 10), focus });
}

export function isBlocked(mark?: string): boolean {
  return mark === "waiting" || mark === "late";
}

const box = { width: 156, height: 54 };

const arrowKinds = { met: "Needs it", unmet: "Waits for it", stuck: "Blocked by a failure", stale: "Built on outdated work" };

interface Props {
  nodes: PipelineNode[];
  links: Links;
  /** If there are too many to draw, the picture is about this one. */
  focus: string;
  /** Marks the focus as selected. */
  selects?: boolean;
  /** Makes each pipeline a link. */
  linkTo?: (name: string) => string;
  minFit: number;
}

/** Draws pipelines, each to the right of those that it needs. */
export function PipelineGraph({ nodes, links, focus, selects, linkTo, minFit }: Props) {
  const byName = new Map(nodes.map((node) => [node.name, node]));
  const marks = new Map(nodes.map(({ name, mark }) => [name, mark]));
  const isWhole = nodes.length <= maxDrawn;
  const shape = isWhole ? wholeShape(links, [...byName.keys()]) : shapeAround(links, focus, (name) => urgency(marks.get(name)));
  // eslint-disable-next-line react-hooks/exhaustive-deps -- the layout is slow, and the shape is a new object each time
  const drawing = useMemo(() => draw(shape, box), [JSON.stringify([...shape])]);
  const stuck = new Set(nodes.flatMap((node) => (node.stuck ? node.name : [])));

  const kindOf = (needed: string, name: string) => {
    if (marks.get(name) === "outdated" && marks.get(needed) === "outdated") return "stale";
    if (!isBlocked(marks.get(name))) return "met";
    if (stuck.has(needed) && stuck.has(name)) return "stuck";
    return urgency(marks.get(needed)) >= urgency("waived") ? "met" : "unmet";
  };
  const arrow = (from: string, to: string): ArrowLook => {
    const [forward, backward] = [links.needs(to).includes(from), links.needs(from).includes(to)];
    return { kind: forward ? kindOf(from, to) : kindOf(to, from), heads: backward ? (forward ? "both" : "left") : undefined };
  };
  const node = (name: string) => {
    const { mark, text = label(mark) } = byName.get(name)!;
    const unseen = links.neighbors(name).filter((other) => !shape.has(other)).length;
    return {
      class: `pipeline ${look(mark)[0]}${mark === "failed" ? " failed" : stuck.has(name) ? " stuck" : ""}`,
      title: `${name}: ${text}`,
      href: linkTo?.(name),
      content: (
        <>
          <span class="step-line">
            <strong>{name}</strong>
            {unseen > 0 && <span class="muted" title={`${plural(unseen, "linked pipeline")} not shown`}>{`+${unseen}`}</span>}
          </span>
          <span class="step-line">
            <State state={mark} text={text} />
          </span>
          {links.needs(name).length > 0 && <span class="sr-only">{`Needs ${links.needs(name).join(", ")}.`}</span>}
        </>
      ),
    };
  };
  return (
    <Graph
      key={isWhole || focus}
      drawing={drawing}
      name={linkTo ? "Pipelines. The arrow keys move between them." : "Pipelines"}
      kinds={arrowKinds}
      node={node}
      arrow={arrow}
      selected={selects ? focus : undefined}
      notable={focus}
      minFit={minFit}
      hint={
        isWhole
          ? "Select a pipeline for its causes and repairs."
          : `${shape.size} of ${nodes.length} pipelines. A number such as +3 counts the neighbors that are not shown.`
      }
    />
  );
}

/** Nothing scrolls within a plan, and with more columns than this its picture would shrink until it cannot be read. */
const maxFitted = 5;

function columnsOf(links: Links, nodes: PipelineNode[]): number {
  if (nodes.length > maxDrawn) return maxFitted;
  const names = nodes.map(({ name }) => name);
  return new Set(draw(wholeShape(links, names), box).steps.map(({ x }) => x)).size;
}

/** The pipelines of a repair. A large one is drawn around the most urgent of those on which most others depend. */
export function RepairGraph({ nodes, linkTo }: Pick<Props, "nodes" | "linkTo">) {
  const { data, error } = useQuery("/needs", nodes.length > 1 ? {} : null, { every: "never" });
  if (nodes.length < 2 || error) return null; // the table beside it has all that it shows
  if (!data) return <Skeleton lines={2} />;
  const links = new Links(
    data.needs,
    nodes.map(({ name }) => name),
  );
  const reach = new Map(nodes.map(({ name }) => [name, links.below(name, () => true).length]));
  const isFailed = (node: PipelineNode) => Number(node.mark === "failed");
  const focus = nodes.toSorted((a, b) => isFailed(b) - isFailed(a) || reach.get(b.name)! - reach.get(a.name)!)[0]!.name;
  if (!linkTo && columnsOf(links, nodes) > maxFitted) return null;
  return (
    <figure class="repair-graph">
      <PipelineGraph nodes={nodes} links={links} focus={focus} linkTo={linkTo} minFit={linkTo ? 0.8 : 0} />
      {!linkTo && nodes.length > maxDrawn && (
        <figcaption class="muted small">{`Only ${focus} and its nearest neighbors are drawn.`}</figcaption>
      )}
    </figure>
  );
}
