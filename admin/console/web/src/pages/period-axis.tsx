import { describe, distinct, formatDay, marks, type Span } from "../data/calendar";
import { label, plural, sum } from "../data/format";
import { look } from "../ui/state";

const dayMinutes = 1440;

function Mark({ mark, ...rest }: { mark: string; title?: string; style?: Record<string, string> }) {
  return <i class={mark === "waived" ? "good" : look(mark)[0]} data-mark={mark} {...rest} />;
}

/** The periods of one day, each as wide as its part of the day. The marks differ in shape as well as in color. */
export function DayMarks({ spans = [] }: { spans?: Span[] }) {
  const percent = (minutes: number) => `${(100 * minutes) / dayMinutes}%`;
  return (
    <span class="day-marks">
      {spans.map((span, i) => (
        <Mark key={i} mark={span.mark} title={describe(span)} style={{ left: percent(span.from), width: percent(span.to - span.from) }} />
      ))}
    </span>
  );
}

/** Says in words what some marks show. */
export function summarize(all: Span[] = []): string {
  const spans = distinct(all);
  if (spans.length === 0) return "no periods";
  const completed = sum(spans.filter(({ mark }) => mark === "completed").map(({ periods }) => periods));
  const others = spans.filter(({ mark }) => mark !== "completed");
  return [completed > 0 && `${plural(completed, "period")} completed`, ...others.slice(-10).map(describe)].filter(Boolean).join("; ");
}

/** The periods of a schedule on some days. */
export function PeriodAxis({ days, spans }: { days: string[]; spans: Span[] }) {
  const byDay = Map.groupBy(spans, (span) => span.day);
  return (
    <span class="axis" role="img" aria-label={summarize(spans)}>
      {days.map((day) => (
        <DayMarks key={day} spans={byDay.get(day)} />
      ))}
    </span>
  );
}

/** The dates above the axes of a list. A phone shows no header, and has them in each row instead. */
export function AxisDates({ days }: { days: string[] }) {
  return (
    <span class="axis dates" aria-hidden="true">
      {days.map((day, i) => (
        <span key={day}>
          <span>
            {(i === 0 || day.endsWith("-01")) && days[i + 1]?.endsWith("-01") !== true ? formatDay(day, { month: "short" }) : ""}
          </span>
          {formatDay(day, { day: "numeric" })}
        </span>
      ))}
    </span>
  );
}

/** Explains the marks that occur. */
export function MarkLegend({ spans }: { spans: Span[] }) {
  const used = new Set(spans.map(({ mark }) => mark));
  return (
    used.size > 0 && (
      <ul class="row mark-legend muted" aria-label="Legend">
        {marks.map(
          (mark) =>
            used.has(mark) && (
              <li key={mark} class="row">
                <span class="day-marks">
                  <Mark mark={mark} />
                </span>
                {label(mark)}
              </li>
            ),
        )}
      </ul>
    )
  );
}
