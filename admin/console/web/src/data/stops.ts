import type { Schema } from "./api";
import { label, plural } from "./format";

/** For each finding that can stop work: why it does, what to allow it means, and what then happens. */
export const stops: Record<string, { why: string; choice: string; hint: string }> = {
  decided: {
    why: "an operator has decided otherwise",
    choice: "Overrule the decision",
    hint: "The work runs although it was dismissed, completed by hand, cancelled or given up.",
  },
  outdated_input: {
    why: "an input is outdated",
    choice: "Run on outdated inputs",
    hint: "The steps use the old results, so their own work is outdated too.",
  },
  absent_input: {
    why: "an input is absent",
    choice: "Run without the absent inputs",
    hint: "The steps lack the result of a step that is skipped, or whose result has expired.",
  },
  pending: {
    why: "another run of the same work is unfinished",
    choice: "Run beside the unfinished run",
    hint: "Both runs do the work, perhaps at the same time.",
  },
  done_elsewhere: {
    why: "another run has done the work",
    choice: "Repeat what another run has done",
    hint: "The work happens a second time.",
  },
  paused: { why: "the schedule is paused", choice: "Run despite the pause", hint: "This work goes ahead, and the schedule stays paused." },
  changed_definition: {
    why: "the pipeline has changed",
    choice: "Run with the old definition",
    hint: "Steps run without an approval or an input that the pipeline now requires.",
  },
  later_run: {
    why: "a later run has done or is doing this work",
    choice: "Run after the later run",
    hint: "Old data may replace the new.",
  },
  keys_completed: {
    why: "a newer job has done the work",
    choice: "Repeat what a newer job has done",
    hint: "The jobs run although one with the same dedup key has completed.",
  },
  later_rounds: {
    why: "later rounds would not be repeated",
    choice: "Reopen without the later rounds",
    hint: "Children that a finalizer added later do not get the new results.",
  },
  abandoned_children: {
    why: "children would be lost",
    choice: "Cancel the children for good",
    hint: "The new tree does not add them again, so their work is never done.",
  },
};

export function isStopped(findings: Schema["ActionFinding"][] | null | undefined): boolean {
  return Boolean(findings?.some((finding) => finding.stops));
}

/** Words the reason for a refusal, which may be the code of a stop. */
export function whyRefused(because: string): string {
  return stops[because]?.why ?? label(because).toLowerCase();
}

/** Says what stops have left out of an action, given its refusals by reason. It is empty if they have left out nothing. */
export function describeStopped(refused: Record<string, number>, noun: string): string {
  return Object.entries(refused)
    .flatMap(([because, n]) => (because in stops ? `${plural(n, noun)} left out: ${whyRefused(because)}.` : []))
    .join(" ");
}
