import { Search, X } from "lucide";
import { useRef, useState } from "preact/hooks";
import { including, toCondition } from "../data/conditions";
import { href, hrefWith, hrefWithout, navigate, useRoute } from "../data/route";
import { Button } from "../ui/button";
import { ConditionInput, FieldInput } from "./completion";
import { Counts } from "./counts";
import type { Source } from "./source";

/** A query parameter with a few values, each with its text. */
export interface Menu {
  name: string;
  label: string;
  options: [string, string][];
}

type ChipLabel = string | ((values: string[]) => string);

interface Props {
  source: Source;
  menus: Menu[];
  /** Labels of the list's other parameters, which links set. They are shown as removable chips. */
  chips: Record<string, ChipLabel>;
  /** Set for a view that cannot show other columns. */
  noColumns?: boolean;
}

function chipText(label: ChipLabel, values: string[]): string {
  if (typeof label === "function") return label(values);
  return values[0] === "true" ? label : `${label}: ${values.join(", ")}`;
}

function Chip({ text, without }: { text: string; without: string }) {
  return (
    <Button class="chip" icon={X} label={`Remove ${text}`} href={without}>
      <span>{text}</span>
    </Button>
  );
}

function MenuSelect({ name, label, options }: Menu) {
  const value = useRoute().query.getAll(name).join(", ");
  // A link may have several values, or one that the menu lacks. It must not filter the list unseen.
  const all = options.some(([option]) => option === value) ? options : [...options, [value, value]];
  return (
    <select name={name} aria-label={label} value={value} onChange={(event) => navigate(hrefWith({ [name]: event.currentTarget.value }))}>
      {all.map(([option, text]) => (
        <option key={option} value={option}>
          {text}
        </option>
      ))}
    </select>
  );
}

/** Adds a field to a parameter of the URL. */
function AddField({ source, param, label }: { source: Source; param: string; label: string }) {
  const { query } = useRoute();
  const [text, setText] = useState("");
  const add = (field: string) => {
    setText("");
    navigate(hrefWith({ [param]: including(query.getAll(param), field) }));
  };
  return <FieldInput similar={source.similar} label={label} value={text} onChange={setText} onSubmit={add} />;
}

/** The search of a list of jobs. It keeps the conditions in the URL as "where", the columns as "show" and the counted fields as "by". */
export function SearchBar({ source, menus, chips, noColumns }: Props) {
  const { path, query } = useRoute();
  const { counts } = source;
  const bar = useRef<HTMLDivElement>(null);
  // A condition stays in force while it is edited, so that the selection does not widen in between.
  const [draft, setDraft] = useState<{ text: string; replaces?: string }>({ text: "" });
  const where = including(query.getAll("where"));
  const submit = (text: string) => {
    const kept = where.filter((condition) => condition !== draft.replaces);
    if (text) navigate(hrefWith({ where: including(kept, toCondition(source.textField, text)) }));
    setDraft({ text: "" });
  };
  const edit = (condition: string) => {
    setDraft({ text: condition, replaces: condition });
    bar.current?.querySelector("input")?.focus();
  };
  const active = ["where", "show", ...menus.map((menu) => menu.name), ...Object.keys(chips)].some((name) => query.has(name));
  return (
    <>
      <div ref={bar} class="stack options" role="search">
        <div class="filters">
          <div class="condition-input">
            <ConditionInput
              source={source}
              value={draft.text}
              onChange={(text) => setDraft(text ? { ...draft, text } : { text })}
              onSubmit={submit}
            />
            <Button icon={Search} label="Apply the condition" onClick={() => submit(draft.text.trim())} />
          </div>
          {menus.map((menu) => (
            <MenuSelect key={menu.name} {...menu} />
          ))}
          {counts && <AddField source={source} param="by" label="Count by" />}
          {!noColumns && <AddField source={source} param="show" label="Add a column" />}
        </div>
        {active && (
          <div class="filters">
            {Object.entries(chips).map(
              ([name, label]) =>
                query.has(name) && <Chip key={name} text={chipText(label, query.getAll(name))} without={hrefWith({ [name]: null })} />,
            )}
            {where.map((condition) => (
              <span key={condition} class={condition === draft.replaces ? "chip condition edited" : "chip condition"}>
                <Button kind="quiet" icon={X} label={`Remove ${condition}`} href={hrefWithout("where", condition)} />
                <Button kind="quiet" label={`Change ${condition}`} onClick={() => edit(condition)}>
                  <span class="mono">{condition}</span>
                </Button>
              </span>
            ))}
            {!noColumns &&
              query.getAll("show").map((field) => <Chip key={field} text={`Column: ${field}`} without={hrefWithout("show", field)} />)}
            <Button kind="quiet" href={href(path, { tab: query.get("tab") })}>
              Clear
            </Button>
          </div>
        )}
      </div>
      {counts && query.has("by") && (
        <div class="count-cards">
          {query.getAll("by").map((by) => (
            <Counts key={by} source={{ ...source, counts }} by={by} />
          ))}
        </div>
      )}
    </>
  );
}
