import { Search, X } from "lucide";
import { href, hrefWith, navigate, useRoute } from "../data/route";
import { Button } from "./button";

export interface Filter {
  /** The query parameter. */
  name: string;
  label: string;
  wide?: boolean;
  options?: [string, string][];
}

interface Props {
  filters: Filter[];
  /** Labels of the parameters that have no control because only links set them. They are shown as removable chips. */
  chips?: Record<string, string | ((values: string[]) => string)>;
}

/** A form that keeps its filters in the URL. */
export function Filters({ filters, chips = {} }: Props) {
  const { path, query } = useRoute();
  const apply = (form: HTMLFormElement | null) => {
    if (!form) return;
    const data = new FormData(form);
    navigate(hrefWith(Object.fromEntries(filters.map(({ name }) => [name, (data.get(name) as string).trim()]))));
  };
  const active = [...filters.map((filter) => filter.name), ...Object.keys(chips)].some((name) => query.has(name));
  return (
    <form
      class="filters"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        apply(event.currentTarget);
      }}
    >
      {filters.map(({ name, label, wide, options }) => {
        const value = query.get(name) ?? "";
        return options ? (
          <select key={name} name={name} aria-label={label} value={value} onChange={(event) => apply(event.currentTarget.form)}>
            {options.map(([option, text]) => (
              <option key={option} value={option}>
                {text}
              </option>
            ))}
          </select>
        ) : (
          <input
            key={`${name}=${value}`}
            type="text"
            name={name}
            class={wide ? "wide" : undefined}
            aria-label={label}
            placeholder={label}
            defaultValue={value}
            spellcheck={false}
            autocomplete="off"
          />
        );
      })}
      <Button submit icon={Search}>
        Search
      </Button>
      {Object.entries(chips).map(([name, label]) => {
        const values = query.getAll(name);
        const shown = values.length > 1 ? `${values.length} selected` : values[0];
        const text = typeof label === "function" ? label(values) : shown === "true" ? label : `${label}: ${shown}`;
        return (
          values.length > 0 && (
            <Button key={name} class="chip" icon={X} label={`Remove filter ${text}`} href={hrefWith({ [name]: null })}>
              <span>{text}</span>
            </Button>
          )
        );
      })}
      {active && (
        <Button kind="quiet" href={href(path, { tab: query.get("tab") })}>
          Clear
        </Button>
      )}
    </form>
  );
}
