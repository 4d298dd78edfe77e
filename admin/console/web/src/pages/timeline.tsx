import type { Schema } from "../data/api";
import { count, duration, timestamp } from "../data/format";
import { href } from "../data/route";
import { timeZone, useStore } from "../data/store";
import { Icon } from "../ui/icon";
import { look } from "../ui/state";

type Branch = Schema["Branch"];

/** A parent with more children than this has a row for each kind and state instead. */
const maxSeparate = 12;

/** One job, or a group of siblings. Times are in milliseconds. */
interface Span {
  key: string;
  depth: number;
  name: string;
  id?: number;
  state: string;
  created?: number;
  start?: number;
  end?: number;
}

function time(text: string | null | undefined): number | undefined {
  return text ? Date.parse(text) : undefined;
}

/** Returns when a job or group ran. The earlier attempt of one that waits again has no known end, and is left out. */
function run(state: string, times: { started_at: string | null; ended_at: string | null } | undefined, now: number) {
  const end = state === "running" ? now : time(times?.ended_at);
  return { start: end && time(times?.started_at), end };
}

function spansOf(job: Branch, depth: number, now: number): Span[] {
  const { id, kind, state, summary } = job;
  const own = {
    key: String(id),
    depth,
    name: job.key ? `${job.key}: ${kind}` : kind,
    id,
    state,
    created: time(summary?.created_at),
    ...run(state, summary, now),
  };
  if (job.children.length <= maxSeparate && Object.keys(job.hidden ?? {}).length === 0) {
    return [own, ...job.children.toSorted((a, b) => a.id - b.id).flatMap((child) => spansOf(child, depth + 1, now))];
  }
  const groups = (summary?.groups ?? []).map((group) => ({
    key: `${id} ${group.kind} ${group.state}`,
    depth: depth + 1,
    state: group.state,
    ...run(group.state, group, now),
    name: `${count(group.jobs)} ${group.kind ? `× ${group.kind}` : "more"}, ${group.state}`,
  }));
  return [own, ...groups];
}

/** When the jobs of a branch waited and ran. */
export function Timeline({ top }: { top: Branch }) {
  useStore(timeZone);
  const now = Date.now();
  const spans = spansOf(top, 0, now);
  const from = spans[0]?.created ?? now;
  // The axis ends with the last activity, so that a long stall does not squeeze all of it into one pixel.
  const ends = spans.flatMap((span) => span.end ?? []);
  const length = Math.max((ends.length > 0 ? Math.max(...ends) : now) - from, 1);
  const percent = (at: number) => Math.min((100 * (at - from)) / length, 100);
  const place = (start: number, end: number) => ({ left: `${percent(start)}%`, width: `${percent(end) - percent(start)}%` });
  return (
    <div class="timeline">
      <ul>
        <li>
          <span class="muted small">{timestamp(from)}</span>
          <span class="axis">
            {[0, 0.5, 1].map((share) => (
              <span key={share}>{duration((share * length) / 1000)}</span>
            ))}
          </span>
          <span>Ran for</span>
        </li>
        {spans.map(({ key, depth, name, id, state, created, start, end }) => {
          const [tone, icon] = look(state);
          const text = start ? `${state}; started ${timestamp(start)}` : state;
          return (
            <li key={key} class={tone}>
              <span style={{ paddingLeft: `${16 * depth}px` }}>
                <Icon of={icon} />
                {id ? (
                  <a href={href(`/jobs/${id}`)}>
                    <span>{name}</span> <span class="muted">{`#${id}`}</span>
                  </a>
                ) : (
                  <span>{name}</span>
                )}
              </span>
              <span class="track" role="img" aria-label={text} title={text}>
                {created && <i class="wait" style={place(created, start ?? end ?? now)} />}
                {end && <i style={place(start ?? end, end)} />}
              </span>
              <span>{start && end ? duration((end - start) / 1000) : "–"}</span>
            </li>
          );
        })}
      </ul>
      <p class="muted small">
        A line is time spent waiting. A bar is a job's last attempt, or a group from its first start to its last end.
      </p>
    </div>
  );
}
