import { CircleMinus, X } from "lucide";
import { useState } from "preact/hooks";
import { address, get, type Schema } from "../data/api";
import { including, withOperator } from "../data/conditions";
import { count, plural, sum } from "../data/format";
import { hrefWith, hrefWithout, useRoute } from "../data/route";
import { cursorOf, useScan } from "../data/scan";
import { Button } from "../ui/button";
import { Card } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { Bar } from "../ui/state";
import { FieldValue } from "./columns";
import { FilterWarnings, ScanProgress } from "./coverage";
import type { Source } from "./source";

type Part = Schema["FieldCounts"];

const firstShown = 8;
const valuesPerPart = 1000;

/** Adds up the counts of each value, and puts the most frequent first. */
function merge(parts: Part[]): Part["counts"] {
  const byValue = Map.groupBy(
    parts.flatMap((part) => part.counts),
    (row) => row.where || JSON.stringify(row.value),
  );
  return [...byValue.values()]
    .map((same) => ({ ...same[0]!, count: sum(same.map((row) => row.count)) }))
    .sort((a, b) => b.count - a.count);
}

function Values({ parts, partial, noun }: { parts: Part[]; partial: boolean; noun: string }) {
  const { query } = useRoute();
  const [limit, setLimit] = useState(firstShown);
  const rows = merge(parts);
  const total = (name: "total" | "other" | "unreadable" | "unevaluated") => sum(parts.map((part) => part[name] ?? 0));
  // A value that one part lists may be among those that another part leaves out.
  const atLeast = partial || parts.some((part) => part.approximate) || (parts.length > 1 && total("other") > 0);
  const narrow = (condition: string) => hrefWith({ where: including(query.getAll("where"), condition) });
  const notes = [
    `${plural(total("total"), noun)} ${partial ? "so far" : "in all"}`,
    total("other") > 0 && `${count(total("other"))} with values too rare or too long to list`,
    total("unreadable") > 0 && `${count(total("unreadable"))} with hidden or encrypted values`,
    total("unevaluated") > 0 && `${count(total("unevaluated"))} more could not be evaluated`,
  ];
  return (
    <>
      <ul class="counts">
        {rows.slice(0, limit).map(({ value, count: n, where }, i) => (
          <li key={where || i}>
            <a href={where ? narrow(where) : undefined}>
              <FieldValue value={value} />
            </a>
            <Bar total={total("total")} parts={[{ name: `${noun}s`, count: n, tone: "info" }]} />
            <strong>{count(n, atLeast)}</strong>
            {where && <Button kind="quiet" icon={CircleMinus} label={`Leave out ${where}`} href={narrow(withOperator(where, "!="))} />}
          </li>
        ))}
      </ul>
      <div class="row spread">
        <span class="muted small">{notes.filter(Boolean).join(" · ")}</span>
        {rows.length > limit && (
          <Button kind="quiet" onClick={() => setLimit(5 * limit)}>
            {plural(rows.length - limit, "more value")}
          </Button>
        )}
      </div>
    </>
  );
}

/** Counts the rows of a list by a field. Each value is a link that narrows the list. */
export function Counts({ source, by }: { source: Required<Source>; by: string }) {
  const params = { ...source.filter, by, limit: valuesPerPart };
  const scan = useScan<Part>(address(source.counts, params), (earlier, signal) =>
    get(source.counts, { ...params, cursor: cursorOf(earlier.at(-1)) }, signal),
  );
  return (
    <Card title={`By ${by}`} actions={<Button kind="quiet" icon={X} label={`Remove the counts by ${by}`} href={hrefWithout("by", by)} />}>
      <ScanProgress scan={scan} />
      <FilterWarnings of={scan.data?.[0]} />
      <Loaded query={scan} lines={3}>
        {(parts) => <Values parts={parts} partial={scan.state !== "complete"} noun={source.noun} />}
      </Loaded>
    </Card>
  );
}
