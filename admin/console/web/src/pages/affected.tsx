import type { Schema } from "../data/api";
import { plural } from "../data/format";
import { Notice } from "../ui/layout";
import { Names } from "../ui/values";

interface Props {
  of?: Schema["Affected"];
  /** How the jobs go on: "without them". */
  how: string;
  /** When the first of them start. */
  when?: string;
  /** Not all dead letters were examined. */
  atLeast?: boolean;
}

export function without(deadLetters: number): string {
  return deadLetters === 1 ? "without it" : "without them";
}

/** Names the parents and dependents that start, follow, are cancelled or go on waiting if some dead letters leave. */
export function AffectedJobs({ of: affected, how, when = "at once", atLeast }: Props) {
  if (!affected) return null;
  const sorts = [
    { fate: "starts", tone: "warn", one: "starts", many: "start", rest: ` ${when}, ${how}.` },
    { fate: "follows", tone: "warn", one: "runs", many: "run", rest: ` ${how} as soon as other steps, needs and conditions allow.` },
    { fate: "cancelled", tone: "warn", one: "is", many: "are", rest: " cancelled, for lack of a child or a dependency." },
    { fate: "started", tone: "info", one: "is", many: "are", rest: " ready or running already, despite the failure." },
    {
      fate: "waits",
      tone: "info",
      one: "does",
      many: "do",
      rest: " not start yet, because of a hold, a paused queue or another failure.",
    },
  ] as const;
  return sorts.map(({ fate, tone, one, many, rest }) => {
    const names = affected.first.flatMap((job) => (job.fate === fate ? `${job.key ?? job.kind} #${job.id}` : []));
    const isOne = affected[fate] === 1 && !atLeast;
    return (
      affected[fate] > 0 && (
        <Notice key={fate} tone={tone}>
          <p class="wrap">
            <strong>{isOne ? names[0] : plural(affected[fate], "job", "jobs", atLeast)}</strong>
            {` ${isOne ? one : many}${rest}`}
          </p>
          {!isOne && <Names label="Jobs" names={names} total={affected[fate]} />}
        </Notice>
      )
    );
  });
}
