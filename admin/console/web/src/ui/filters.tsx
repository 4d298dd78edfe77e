import { Search } from "lucide";
import { href, hrefWith, navigate, useRoute } from "../data/route";
import { Button } from "./button";

interface Filter {
  /** The query parameter. */
  name: string;
  label: string;
  wide?: boolean;
}

/** A form that keeps its filters in the URL, for a list that takes no conditions. */
export function Filters({ filters }: { filters: Filter[] }) {
  const { path, query } = useRoute();
  const apply = (form: HTMLFormElement) => {
    const data = new FormData(form);
    const typed = filters.map(({ name }) => [name, (data.get(name) as string).trim()] as const);
    // A link may give a filter several values, which stay apart unless they are edited.
    navigate(hrefWith(Object.fromEntries(typed.filter(([name, text]) => text !== query.getAll(name).join(", ")))));
  };
  const active = filters.some(({ name }) => query.has(name));
  return (
    <form
      class="filters"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        apply(event.currentTarget);
      }}
    >
      {filters.map(({ name, label, wide }) => {
        const value = query.getAll(name).join(", ");
        return (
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
      {active && (
        <Button kind="quiet" href={href(path, { tab: query.get("tab") })}>
          Clear
        </Button>
      )}
    </form>
  );
}
