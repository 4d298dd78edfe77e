import { useEffect, useId, useState } from "preact/hooks";
import { useInputError } from "./errors";
import type { Binding } from "./form";

export interface Suggestion {
  /** Replaces the text of the input. */
  text: string;
  note?: string;
  /** Whether more must be typed after it. Choosing any other suggestion submits it. */
  unfinished?: boolean;
}

interface Props extends Binding<string> {
  label: string;
  /** Shows the label above the input, as a form does. */
  labelled?: boolean;
  placeholder?: string;
  suggestions: Suggestion[];
  onFocus?: () => void;
  /** Called for Enter, and for a chosen suggestion. Enter never submits the form around the input. */
  onSubmit: (text: string) => void;
}

/** A text input with suggestions. The arrow keys highlight one, Enter chooses it, Tab copies it to the input, and Escape hides them. */
export function Combobox({ label, name, labelled, placeholder = label, value, suggestions, onChange, onFocus, onSubmit }: Props) {
  const id = useId();
  const { invalid, message } = useInputError(id, label, name);
  const [open, setOpen] = useState(false);
  // The highlight follows the text, because suggestions that arrive late change the positions.
  const [highlighted, setHighlighted] = useState<string>();
  const shown = open ? suggestions : [];
  const index = shown.findIndex(({ text }) => text === highlighted);
  const active = shown[index];
  useEffect(() => {
    document.getElementById(`${id}-${index}`)?.scrollIntoView({ block: "nearest" });
  }, [id, index]);

  const reset = (opened: boolean) => {
    setOpen(opened);
    setHighlighted(undefined);
  };
  const choose = ({ text, unfinished = false }: Suggestion) => {
    reset(unfinished);
    if (unfinished) onChange(text);
    else onSubmit(text.trim());
  };
  const highlight = (position: number) => {
    setOpen(true);
    setHighlighted(suggestions.at(position % suggestions.length)?.text);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.isComposing) return;
    if (event.key === "ArrowDown") highlight(index + 1);
    else if (event.key === "ArrowUp") highlight(Math.max(index, 0) - 1);
    else if (event.key === "Enter") choose(active ?? { text: value });
    else if (event.key === "Tab" && active && !event.shiftKey) choose({ ...active, unfinished: true });
    else if (event.key === "Escape" && shown.length > 0) reset(false);
    else return;
    event.preventDefault();
  };
  return (
    <div class="combobox field">
      {labelled && <label for={`${id}-input`}>{label}</label>}
      <input
        id={`${id}-input`}
        type="text"
        role="combobox"
        aria-label={label}
        aria-autocomplete="list"
        aria-expanded={shown.length > 0}
        aria-controls={id}
        aria-activedescendant={active && `${id}-${index}`}
        {...invalid}
        placeholder={placeholder}
        spellcheck={false}
        autocomplete="off"
        autocapitalize="off"
        value={value}
        onInput={(event) => choose({ text: event.currentTarget.value, unfinished: true })}
        onKeyDown={onKeyDown}
        onFocus={onFocus}
        onClick={() => setOpen(true)}
        onBlur={() => reset(false)}
      />
      <ul
        id={id}
        role="listbox"
        aria-label="Suggestions"
        tabIndex={-1}
        hidden={shown.length === 0}
        onMouseDown={(event) => event.preventDefault()}
      >
        {shown.map((suggestion, i) => (
          <li key={suggestion.text} id={`${id}-${i}`} role="option" aria-selected={i === index} onClick={() => choose(suggestion)}>
            <code>{suggestion.text}</code>
            <span class="muted">{suggestion.note}</span>
          </li>
        ))}
      </ul>
      {message}
    </div>
  );
}
