import { useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { including, oneOf } from "../data/conditions";
import { count, plural, sum } from "../data/format";
import { href } from "../data/route";
import type { DeadParams } from "./dead-selection";

type Cause = Schema["DeadCause"];

export function headlineOf(of: { common?: string; headline?: string; error?: string }): string {
  return of.common || of.headline || of.error || "(no error text)";
}

export function about(n: number, estimated?: boolean): string {
  return (estimated ? "about " : "") + count(n);
}

/** Narrows a filter to some of the causes that it found. Where it names variants of a cause, they stay in place of the whole cause. */
export function narrowed(params: DeadParams, causes: Cause[]): DeadParams {
  const ids = causes.flatMap(({ id }) => {
    const named = params.cause?.filter((given) => given.split(":")[0] === id) ?? [];
    return named.length > 0 ? named : id;
  });
  return { ...params, cause: ids };
}

/** Narrows a filter to one value of a part. Ids in a filter are alternatives, so within a variant it excludes the other values. */
function withValue(params: DeadParams, variants: (Schema["Variant"] & { cause: Cause })[], value: string): DeadParams {
  const chosen = variants.filter((variant) => variant.value === value);
  if (!params.cause?.some((id) => id.includes(":"))) return { ...params, cause: chosen.map((variant) => variant.id) };
  const others = variants.filter((variant) => variant.value !== value).map((variant) => variant.id);
  const causes = chosen.map((variant) => variant.cause);
  return { ...narrowed(params, causes), exclude_cause: [...(params.exclude_cause ?? []), ...others] };
}

const fewVariants = 3;

/**
 * Shows the values that differ within causes. Each links to its dead letters among those that match params. At first it shows only the
 * largest three of one part, because a long list would push the other causes off the screen.
 */
export function Variants({ causes, params }: { causes: Cause[]; params: DeadParams }) {
  const [isOpen, setOpen] = useState(false);
  // The same part of several causes is shown once. Two parts of one cause may have the same name.
  const parts = causes.flatMap((cause) =>
    (cause.varies ?? []).map((part, i, varies) => ({
      ...part,
      cause,
      key: `${part.name} ${varies.slice(0, i).filter((p) => p.name === part.name).length}`,
    })),
  );
  const rows = [...Map.groupBy(parts, (part) => part.key)].map(([key, same]) => {
    const all = same.flatMap(({ variants, cause }) => variants.map((variant) => ({ ...variant, cause })));
    const values = [...Map.groupBy(all, (variant) => variant.value)].map(([value, variants]) => ({
      value,
      headline: variants[0]?.headline,
      total: sum(variants.map((variant) => variant.count)),
    }));
    return { key, same, all, values: values.sort((a, b) => b.total - a.total) };
  });
  const omitted = sum(rows.map(({ values }) => values.length)) - Math.min(rows[0]?.values.length ?? 0, fewVariants);
  return rows.slice(0, isOpen ? undefined : 1).map(({ key, same, all, values }, i) => {
    const sampled = same.some((part) => part.cause.sampled);
    const shown = isOpen ? values : values.slice(0, fewVariants);
    const other = sum(same.map((part) => part.other));
    return (
      <div key={key} class="row variants small">
        <span class="muted">{isOpen && same[0]?.name ? `after “${same[0].name}”` : "varies"}</span>
        {shown.map(({ value, headline, total }) => (
          <a
            key={value}
            class="variant"
            title={headline}
            href={href("/dead-letters", { ...withValue(params, all, value), tab: "entries" })}
          >
            <code>{value || "(none)"}</code> <strong>{about(total, sampled)}</strong>
          </a>
        ))}
        {other > 0 && shown.length === values.length && <span class="muted">{`${about(other, sampled)} with other values`}</span>}
        {sampled && <span class="muted">(from a sample)</span>}
        {i === 0 && omitted > 0 && (
          <button type="button" class="variant" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            {isOpen ? "Show fewer" : plural(omitted, "more variant")}
          </button>
        )}
      </div>
    );
  });
}

/** Shows under which versions of the application the jobs died. Each links to its dead letters. */
export function Versions({ causes, params }: { causes: Cause[]; params: DeadParams }) {
  const all = causes.flatMap((cause) => cause.versions ?? []);
  if (!all.some(({ version }) => version)) return null;
  const sampled = causes.some((cause) => cause.sampled);
  return (
    <div class="row variants small">
      <span class="muted">version</span>
      {[...Map.groupBy(all, ({ version }) => version)].map(([version, same]) => {
        const where = including(params.where, ...(version ? oneOf("version", [version]) : ["version=null"]));
        return (
          <a key={version} class="variant" href={href("/dead-letters", { ...narrowed(params, causes), where, tab: "entries" })}>
            <code>{version || "(none)"}</code> <strong>{about(sum(same.map((part) => part.count)), sampled)}</strong>
          </a>
        );
      })}
    </div>
  );
}
