import { useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { Check } from "../ui/form";

type Findings = Schema["ActionFinding"][] | null | undefined;

/** Returns the once-only steps that a plan will not repeat, because their work has happened. */
export function stepsDone(findings: Findings): Schema["StepRef"][] {
  return (findings ?? []).flatMap(({ code, steps }) => (code === "once_only" ? (steps ?? []) : []));
}

export const notRepeated = " (once-only, not repeated)";

/** Marks those steps in the list of one run's steps. */
export function markDone(names: string[], findings: Findings): string[] {
  const done = new Set(stepsDone(findings).map(({ step }) => step));
  return names.map((name) => (done.has(name) ? name + notRepeated : name));
}

/**
 * Offers to repeat such steps after all. repeat is the request's option, and a step stays on offer once it is in there. A repair of
 * several pipelines names each step with its pipeline.
 */
export function useRepeatOnce({ withPipeline = false } = {}) {
  const [chosen, setChosen] = useState<string[]>([]);
  const offer = (findings: Findings) => {
    const done = stepsDone(findings).flatMap(({ schedule, step }) => (step ? [withPipeline ? `${schedule}:${step}` : step] : []));
    const names = [...new Set([...chosen, ...done])].sort();
    return (
      names.length > 0 && (
        <details>
          <summary>Repeat once-only work</summary>
          <div class="stack options">
            {names.map((name) => (
              <Check
                key={name}
                label={`Repeat ${name}`}
                hint="It happens a second time, in every period of this plan."
                value={chosen.includes(name)}
                onChange={(isOn) => setChosen(isOn ? [...chosen, name] : chosen.filter((other) => other !== name))}
              />
            ))}
          </div>
        </details>
      )
    );
  };
  return { repeat: chosen.length > 0 ? chosen : undefined, offer };
}
