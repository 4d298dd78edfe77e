import { useState } from "preact/hooks";
import { Check } from "../ui/form";

/** Offers to run steps without a result that they may read. allow is the request's option. */
export function useAbsentInput() {
  const [allowed, setAllowed] = useState(false);
  const check = (
    <Check
      label="Allow absent inputs"
      hint="Steps run without the result of a step that is skipped, or whose result has expired."
      value={allowed}
      onChange={setAllowed}
    />
  );
  return { allow: allowed ? ["absent_input"] : undefined, check };
}
