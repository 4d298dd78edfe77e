import { parseNumber } from "../data/format";
import { Check, Field, type Binding } from "../ui/form";

export const noCanary = { enabled: false, trees: "10", within: "5m" };
type Canary = typeof noCanary;

/** Returns a canary as the API takes it. */
export function canaryOption({ enabled, trees, within }: Canary) {
  return enabled ? { trees: parseNumber("Canary trees", trees) ?? 0, within: within.trim() || undefined } : undefined;
}

/** The controls for the canary of a bulk retry or rerun. */
export function CanaryFields({ value, onChange }: Binding<Canary>) {
  return (
    <div class="stack options">
      <Check
        label="Start with a canary"
        hint="Continues only if the first trees succeed."
        value={value.enabled}
        onChange={(enabled) => onChange({ ...value, enabled })}
      />
      {value.enabled && (
        <div class="fields">
          <Field label="Canary trees" name="canary.trees" value={value.trees} onChange={(trees) => onChange({ ...value, trees })} />
          <Field label="Canary timeout" name="canary.within" value={value.within} onChange={(within) => onChange({ ...value, within })} />
        </div>
      )}
    </div>
  );
}
