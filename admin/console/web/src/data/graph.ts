import { Graph, layout, type EdgeLabel, type GraphLabel, type NodeLabel, type Point } from "@dagrejs/dagre";

/** The size of a node, in pixels. */
export interface Box {
  width: number;
  height: number;
}

const gap = 16;

/** A taller drawing is packed, because most views of it would show only arrows. */
const maxLooseHeight = 600;

/** Limits the columns that all arrows together cross, on which the time of a layout depends. */
const maxSpans = 400;

/** Each step's id, with the ids of its dependencies. */
export type Shape = Map<string, string[]>;

export interface Drawing {
  box: Box;
  width: number;
  height: number;
  /** The top left corners, column by column. */
  steps: (Point & { id: string })[];
  arrows: { from: string; to: string; path: string }[];
  /** The number of dependencies without an arrow. */
  omitted: number;
}

/** Lists the dependencies, first one for each step that fixes its column, and then the others by length. */
function rankArrows(shape: Shape) {
  const columns = new Map<string, number>();
  const column = (id: string): number => {
    if (!columns.has(id)) columns.set(id, 0).set(id, Math.max(-1, ...(shape.get(id) ?? []).map(column)) + 1);
    return columns.get(id) ?? 0;
  };
  return [...shape]
    .flatMap(([to, after]) =>
      after.toSorted((a, b) => column(b) - column(a)).map((from, nth) => ({ from, to, nth, span: column(to) - column(from) })),
    )
    .sort((a, b) => a.span - b.span || a.nth - b.nth);
}

/** Joins points with curves that leave and arrive level. */
function curve(points: Point[]): string {
  return points
    .map(({ x, y }, i) => {
      const last = points[i - 1];
      return last ? `C${(last.x + x) / 2} ${last.y} ${(last.x + x) / 2} ${y} ${x} ${y}` : `M${x} ${y}`;
    })
    .join("");
}

/** The center of a step, or the point at which an arrow crosses a column. */
type Item = Point & { height?: number };

/** Moves the items of each column to its top, in their order, and returns the height that they need. */
function pack(items: Item[]): number {
  const bottoms = new Map<number, number>();
  for (const item of items.toSorted((a, b) => a.y - b.y)) {
    const top = (bottoms.get(item.x) ?? 0) + gap;
    item.y = top + (item.height ?? 0) / 2;
    bottoms.set(item.x, top + (item.height ?? 0));
  }
  return Math.max(...bottoms.values()) + gap;
}

/** Places each step to the right of its dependencies. */
export function draw(shape: Shape, box: Box): Drawing {
  const all = rankArrows(shape);
  let spans = 0;
  const kept = all.filter(({ span }) => (spans += span) <= maxSpans);
  const graph = new Graph<GraphLabel, NodeLabel, EdgeLabel>();
  graph.setGraph({ rankdir: "LR", ranksep: 42, nodesep: gap, edgesep: 12, marginx: gap, marginy: gap });
  for (const id of shape.keys()) graph.setNode(id, { ...box });
  for (const { from, to } of kept) graph.setEdge(from, to, {});
  layout(graph);

  const center = (id: string) => graph.node(id) as Item;
  // An arrow's inner points alternate between gaps and columns. It stays level through a column, so it passes behind no step.
  const crossings = (from: string, to: string) => (graph.edge(from, to).points ?? []).slice(1, -1).filter((_, i) => i % 2 === 1);
  const items = [...[...shape.keys()].map(center), ...kept.flatMap(({ from, to }) => crossings(from, to))];
  const { width = 0, height: full = 0 } = graph.graph();
  for (const item of items) item.y = full - item.y; // dagre puts the first step at the bottom
  const height = full > maxLooseHeight ? pack(items) : full;

  const left = ({ x, y }: Point) => ({ x: x - box.width / 2, y });
  const right = ({ x, y }: Point) => ({ x: x + box.width / 2, y });
  const arrows = kept.map(({ from, to }) => {
    const through = crossings(from, to).flatMap((p) => [left(p), right(p)]);
    const end = left(center(to));
    return { from, to, path: curve([right(center(from)), ...through, { ...end, x: end.x - 8 }]) };
  });
  const steps = [...shape.keys()].map((id) => ({ id, x: left(center(id)).x, y: center(id).y - box.height / 2 }));
  return { box, width, height, steps: steps.sort((a, b) => a.x - b.x || a.y - b.y), arrows, omitted: all.length - kept.length };
}

/** Returns the step that an arrow key leads to: the nearest dependency or dependent, or the neighbor in a column. */
export function neighbor(drawing: Drawing, id: string, key: string): string | undefined {
  const at = drawing.steps.findIndex((step) => step.id === id);
  const here = drawing.steps[at];
  if (key === "ArrowUp" || key === "ArrowDown" || !here) return drawing.steps[at + (key === "ArrowUp" ? -1 : 1)]?.id;
  const [near, far] = key === "ArrowLeft" ? (["to", "from"] as const) : (["from", "to"] as const);
  const linked = new Set(drawing.arrows.filter((arrow) => arrow[near] === id).map((arrow) => arrow[far]));
  const distance = (p: Point) => Math.hypot(p.x - here.x, p.y - here.y);
  return drawing.steps.filter((step) => linked.has(step.id)).sort((a, b) => distance(a) - distance(b))[0]?.id;
}
