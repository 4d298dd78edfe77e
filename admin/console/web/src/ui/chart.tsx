import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { timestamp } from "../data/format";
import { theme, timeZone, useStore } from "../data/store";
import type { Tone } from "./state";

export interface Series {
  name: string;
  tone: Tone;
  values: (number | null)[];
}

interface Props {
  title: string;
  /** In seconds since 1970. */
  times: number[];
  series: Series[];
  format: (value: number) => string;
  /** What to say if there are no values. */
  none?: string;
}

const dark = matchMedia("(prefers-color-scheme: dark)");

/** Returns the value of a color variable in the current theme, which a canvas cannot look up. */
function color(element: HTMLElement, variable: string): string {
  element.style.color = `var(${variable})`;
  return getComputedStyle(element).color;
}

/** Returns the points of a series that no line would show, because both their neighbors are missing. */
function isolated(plot: uPlot, series: number): number[] {
  const values = [...(plot.data[series] ?? [])];
  return [...values.keys()].filter((i) => values[i] != null && values[i - 1] == null && values[i + 1] == null);
}

function options(element: HTMLElement, { series, format }: Props, onCursor: (index: number | null) => void): uPlot.Options {
  const axis = { stroke: color(element, "--muted"), font: `11px ${getComputedStyle(element).fontFamily}`, ticks: { show: false } };
  const zone = timeZone.value;
  const tick = (seconds: number, step: number) => timestamp(seconds * 1000).slice(...(step >= 86400 ? [5, 10] : [11, 16]));
  return {
    width: element.clientWidth,
    height: 170,
    padding: [10, 16, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, sync: { key: "charts" } },
    tzDate: zone ? (seconds) => uPlot.tzDate(new Date(seconds * 1000), zone) : undefined,
    scales: { y: { range: (_, __, max) => [0, max > 0 ? max * 1.1 : 1] } },
    axes: [
      { ...axis, size: 28, space: 70, grid: { show: false }, values: (_, ticks, __, ___, step) => ticks.map((t) => tick(t, step)) },
      { ...axis, size: 50, space: 36, grid: { stroke: color(element, "--line"), width: 1 }, values: (_, ticks) => ticks.map(format) },
    ],
    series: [
      {},
      ...series.map(({ tone }, i) => {
        const stroke = color(element, `--${tone}-fill`);
        const line = { stroke, width: 2, points: { show: false, size: 5, fill: stroke, filter: isolated } };
        // Only the first line is solid, so that color is not all that tells them apart.
        if (i > 0) return { ...line, dash: i === 1 ? [6, 4] : [2, 3] };
        return { ...line, fill: stroke.replace("rgb(", "rgba(").replace(")", ", 0.12)") };
      }),
    ],
    hooks: { setCursor: [(plot) => onCursor(plot.cursor.idx ?? null)] },
  };
}

/** A line chart over time. Its legend shows the values under the pointer, or else the peaks. */
export function Chart(props: Props) {
  const { title, times, series, format, none } = props;
  const empty = series.every((s) => s.values.every((value) => value === null));
  const holder = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const latest = useRef(props);
  latest.current = props;
  const [index, setIndex] = useState<number | null>(null);
  const [systemDark, setSystemDark] = useState(dark.matches);
  const look = `${useStore(theme)} ${systemDark} ${useStore(timeZone)}`;

  useEffect(() => {
    const element = holder.current;
    if (!element) return;
    const chart = new uPlot(options(element, latest.current, setIndex), undefined, element);
    plot.current = chart;
    const resize = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height: chart.height }));
    resize.observe(element);
    const onScheme = () => setSystemDark(dark.matches);
    dark.addEventListener("change", onScheme);
    return () => {
      dark.removeEventListener("change", onScheme);
      resize.disconnect();
      chart.destroy();
    };
  }, [look]);
  useEffect(() => plot.current?.setData([times, ...series.map((s) => s.values)]), [times, series, look]);

  const valueOf = ({ values }: Series) => (index === null ? Math.max(0, ...values.map((v) => v ?? 0)) : values[index]);
  return (
    <section class="card chart">
      <h2>{title}</h2>
      <ul class="legend">
        <li>{empty ? "No data" : index === null ? "Peak" : timestamp((times[index] ?? 0) * 1000).slice(5, 16)}</li>
        {!empty &&
          series.map((s, i) => {
            const value = valueOf(s);
            return (
              <li key={s.name} class={s.tone}>
                <i class={["solid", "dashed", "dotted"][i]} />
                <strong>{value == null ? "–" : format(value)}</strong> {s.name}
              </li>
            );
          })}
      </ul>
      <div ref={holder} class={empty ? "plot blank" : "plot"} role="img" aria-label={`Chart: ${title}`} />
      {empty && <p class="muted plot-note">{none}</p>}
    </section>
  );
}
