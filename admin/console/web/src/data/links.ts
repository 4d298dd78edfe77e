import type { Shape } from "./graph";

/** Which pipelines need which. It answers in both directions. */
export class Links {
  private readonly upstream = new Map<string, string[]>();
  private readonly downstream = new Map<string, string[]>();

  /** Keeps only the needs between the given pipelines. */
  constructor(needs: Record<string, string[] | null>, names: Iterable<string>) {
    for (const name of names) {
      this.upstream.set(name, []);
      this.downstream.set(name, []);
    }
    for (const [name, needed] of Object.entries(needs)) {
      for (const other of needed ?? []) {
        if (!this.upstream.has(name) || !this.upstream.has(other)) continue;
        this.needs(name).push(other);
        this.neededBy(other).push(name);
      }
    }
  }

  needs(name: string): string[] {
    return this.upstream.get(name) ?? [];
  }

  neededBy(name: string): string[] {
    return this.downstream.get(name) ?? [];
  }

  neighbors(name: string): string[] {
    return [...new Set([...this.needs(name), ...this.neededBy(name)])];
  }

  /** Returns the pipelines that depend on one, directly or not, through those that meet a condition. */
  below(name: string, passes: (name: string) => boolean): string[] {
    const found = new Set([name]);
    for (const reached of found) for (const next of this.neededBy(reached)) if (passes(next)) found.add(next);
    return [...found].slice(1);
  }
}

/** More pipelines than this are not drawn at once. */
export const maxDrawn = 16;

const maxPerColumn = 7;
const columnsEachSide = 2;

/**
 * Returns all pipelines with their needs. Two pipelines may need each other, through different steps. A layout cannot have such a
 * cycle, so the need that closes it points the other way.
 */
export function wholeShape(links: Links, names: string[]): Shape {
  const shape: Shape = new Map(names.map((name) => [name, []]));
  const [visited, path] = [new Set<string>(), new Set<string>()];
  const add = (from: string, to: string) => shape.get(to)?.includes(from) || shape.get(to)?.push(from);
  const visit = (name: string) => {
    if (visited.has(name)) return;
    visited.add(name);
    path.add(name);
    for (const next of links.neededBy(name)) {
      if (path.has(next)) add(next, name);
      else add(name, next);
      visit(next);
    }
    path.delete(name);
  };
  for (const name of names.toSorted((a, b) => links.needs(a).length - links.needs(b).length)) visit(name);
  return shape;
}

/**
 * Returns one pipeline with two columns of its nearest neighbors on each side, and only the needs between adjacent columns. If a column
 * is full, it has the pipelines with the lowest rank.
 */
export function shapeAround(links: Links, focus: string, rank: (name: string) => number): Shape {
  const shape: Shape = new Map([[focus, []]]);
  const extend = (column: string[], next: (name: string) => string[]) => {
    const found = [...new Set(column.flatMap(next))].filter((name) => !shape.has(name));
    const chosen = found.sort((a, b) => rank(a) - rank(b) || a.localeCompare(b)).slice(0, maxPerColumn);
    for (const name of chosen) shape.set(name, []);
    return chosen;
  };
  const join = (left: string[], right: string[]) => {
    for (const name of right) shape.get(name)?.push(...links.needs(name).filter((other) => left.includes(other)));
  };
  let [left, right] = [[focus], [focus]];
  for (let n = 0; n < columnsEachSide; n++) {
    const after = extend(right, (name) => links.neededBy(name));
    const before = extend(left, (name) => links.needs(name));
    join(right, after);
    join(before, left);
    [left, right] = [before, after];
  }
  return shape;
}
