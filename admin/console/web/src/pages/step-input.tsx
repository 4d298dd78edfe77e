import { get } from "../data/api";
import { parseList } from "../data/format";
import { usePreview } from "../ui/action";
import { Combobox } from "../ui/combobox";
import type { Binding } from "../ui/form";

/** A child of a root, in a tree or in a schedule's definition. */
export interface Step {
  key?: string | null;
  kind?: string;
}

type Props = Binding<string> & { steps: Step[] };

/** Reads the steps of a tree, for suggestions. */
export function useSteps(tree?: number): Step[] {
  const read = async (signal: AbortSignal) => (tree ? (await get("/jobs/{id}/children", { id: tree, limit: 100 }, signal)).children : []);
  return usePreview(tree, read).data ?? [];
}

/** Suggests the steps that match what is being typed, each after the keys that precede it in the input. */
function suggest(steps: Step[], typed: string, earlier: string[] = []) {
  return steps.flatMap(({ key, kind }) =>
    key?.includes(typed.trim()) && !earlier.includes(key) ? { text: [...earlier, key].join(", "), note: kind } : [],
  );
}

export function FromStepInput({ steps, ...input }: Props) {
  return (
    <Combobox
      {...input}
      labelled
      label="From step"
      placeholder="The whole tree, or the key of a step"
      suggestions={suggest(steps, input.value)}
      onSubmit={input.onChange}
    />
  );
}

const maxSuggestions = 100;

/** With downstream, it suggests those steps, whose keys include their pipelines. */
export function SkipStepsInput({ steps, downstream, ...input }: Props & { downstream?: Step[] }) {
  const last = input.value.lastIndexOf(",") + 1;
  const suggestions = suggest(downstream ?? steps, input.value.slice(last), parseList(input.value.slice(0, last)));
  return (
    <Combobox
      {...input}
      labelled
      label="Skip steps"
      placeholder={downstream ? "None, or report:mail" : "None, or report, mail"}
      suggestions={suggestions.slice(0, maxSuggestions)}
      onSubmit={input.onChange}
    />
  );
}
