import { ChevronLeft, ChevronRight, Workflow } from "lucide";
import { useEffect, useRef, useState } from "preact/hooks";
import { edits, type Schema } from "../data/api";
import { addDays, daysFrom, formatDay, type Row } from "../data/calendar";
import { periodName } from "../data/periods";
import { useQuery } from "../data/query";
import { useArrowKeys } from "../ui/arrow-keys";
import { Button } from "../ui/button";
import { Card } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { PeriodActions } from "./period-actions";
import { DayMarks, MarkLegend, summarize } from "./period-axis";
import { graphLink } from "./pipeline-graph";

const days = 35;

/** The day at which a selection began, and the one at which it ends once there is one. */
interface Range {
  start: string;
  end?: string;
}

function bounds({ start, end = start }: Range): [string, string] {
  return start <= end ? [start, end] : [end, start];
}

/** The first click selects a day, and the second extends that to a range. A click on the only selected day clears it. */
function clicked(range: Range | undefined, day: string): Range | undefined {
  if (!range || range.end) return { start: day };
  return day === range.start ? undefined : { start: range.start, end: day };
}

function firstMonday(from: string): string {
  return addDays(from, (8 - new Date(from).getUTCDay()) % 7);
}

function endOfWeek(day: string): string {
  return addDays(day, (7 - new Date(day).getUTCDay()) % 7);
}

interface WeeksProps {
  calendar: Schema["Calendar"];
  row: Row;
  range?: Range;
  onClick: (day: string) => void;
}

function Weeks({ calendar, row, range, onClick }: WeeksProps) {
  const keys = useArrowKeys();
  const shown = daysFrom(firstMonday(calendar.first), calendar.last);
  const weeks = [...Map.groupBy(shown, (_, i) => Math.floor(i / 7)).values()];
  const byDay = Map.groupBy(row.spans, (span) => span.day);
  const [first, last] = range ? bounds(range) : ["", ""];
  return (
    <table {...keys} class="weeks" aria-label="Periods by day">
      <thead>
        <tr>
          {weeks[0]?.map((day) => (
            <th key={day} scope="col">
              {formatDay(day, { weekday: "short" })}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {weeks.map((week) => (
          <tr key={week[0]}>
            {week.map((day) => (
              <td key={day}>
                <button
                  type="button"
                  aria-pressed={day >= first && day <= last}
                  aria-label={`${day}, ${summarize(byDay.get(day))}, ${formatDay(day, { month: "short", day: "numeric" })}`}
                  onClick={() => onClick(day)}
                >
                  <span>{formatDay(day, { day: "numeric", month: day === shown[0] || day.endsWith("-01") ? "short" : undefined })}</span>
                  <DayMarks spans={byDay.get(day)} />
                </button>
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

interface Props {
  name: string;
  /** The day of its newest period. The calendar opens there if the latest weeks are empty. */
  newest?: string;
  isLinked: boolean;
  hasDependents: boolean;
}

/** Some weeks of a schedule's periods. The days that are selected there are those of a backfill. */
export function ScheduleCalendar({ name, newest, isLinked, hasDependents }: Props) {
  const [lasts, setLasts] = useState<string[]>([]); // of the earlier weeks that the reader has turned to
  const [range, setRange] = useState<Range>();
  useEffect(() => edits.subscribe(() => setRange(undefined)), []); // a selection has served its purpose once an action is confirmed
  const query = useQuery("/calendar", { schedule: name, days, last: lasts.at(-1) }, { every: 3, poll: true });
  const hasOpened = useRef(false);
  useEffect(() => {
    if (!query.data || hasOpened.current) return;
    hasOpened.current = true;
    const isEmpty = query.data.schedules[0]?.spans.length === 0;
    if (isEmpty && newest && newest < query.data.first) setLasts([endOfWeek(newest)]);
  }, [query.data, newest]);
  const earlier = () => query.data && setLasts([...lasts, addDays(firstMonday(query.data.first), -1)]);
  return (
    <Card
      flush
      title="Periods"
      actions={
        <>
          {lasts.length > 0 && <span class="muted">{formatDay(lasts.at(-1)!, { month: "long", year: "numeric" })}</span>}
          <Button kind="quiet" icon={ChevronLeft} label="Earlier weeks" onClick={earlier} />
          <Button
            kind="quiet"
            icon={ChevronRight}
            label="Later weeks"
            disabled={lasts.length === 0}
            onClick={() => setLasts(lasts.slice(0, -1))}
          />
        </>
      }
    >
      <Loaded query={query} lines={5}>
        {(calendar) => {
          const row = calendar.schedules[0];
          const [first, last] = range ? bounds(range) : [];
          return (
            row && (
              <>
                <Weeks calendar={calendar} row={row} range={range} onClick={(day) => setRange(clicked(range, day))} />
                <div class="row weeks-footer" aria-live="polite">
                  {first && last ? (
                    <>
                      <strong class="grow nowrap">{periodName(first === last ? first : `${first}..${last}`)}</strong>
                      {isLinked && <Button icon={Workflow} label="Show this day in the graph" href={graphLink(name, first)} />}
                      <PeriodActions row={row} first={first} last={last} hasDependents={hasDependents} />
                    </>
                  ) : (
                    <>
                      <MarkLegend spans={row.spans} />
                      <span class="muted small graph-hint">Select a day, or the two ends of a range, to run it.</span>
                    </>
                  )}
                </div>
              </>
            )
          );
        }}
      </Loaded>
    </Card>
  );
}
