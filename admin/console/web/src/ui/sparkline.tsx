import { count, timestamp } from "../data/format";

/** A small bar chart of counts in equal intervals between two times. */
export function Sparkline({ name, counts, from, to }: { name: string; counts: number[]; from: string; to: string }) {
  const peak = Math.max(...counts, 1);
  const start = (i: number) => timestamp(Date.parse(from) + (i * (Date.parse(to) - Date.parse(from))) / counts.length);
  return (
    <span
      class="sparkline"
      role="img"
      aria-label={`${name} from ${timestamp(from)} to ${timestamp(to)}, most at ${start(counts.indexOf(peak))}`}
    >
      {counts.map((n, i) => (
        <span key={i} title={`${count(n)} from ${start(i)}`}>
          {n > 0 && <i style={{ height: `${(100 * n) / peak}%` }} />}
        </span>
      ))}
    </span>
  );
}
