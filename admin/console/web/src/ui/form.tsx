import type { ComponentChildren } from "preact";
import { useId, useState } from "preact/hooks";
import { useInputError } from "./errors";

/** Connects a control to its value. */
export interface Binding<T> {
  /** The name of the value in the API, by which errors find their control. */
  name?: string;
  value: T;
  onChange: (value: T) => void;
}

/** Returns the values of a form, and a function that binds a control to one of them. */
export function useForm<T extends object>(initial: T) {
  const [values, setValues] = useState(initial);
  const bind = <K extends keyof T>(name: K): Binding<T[K]> => ({
    name: String(name),
    value: values[name],
    onChange: (value) => setValues((old) => ({ ...old, [name]: value })),
  });
  return [values, bind] as const;
}

interface FieldProps extends Binding<string> {
  label: string;
  hint?: string;
  placeholder?: string;
  required?: boolean;
  disabled?: boolean;
  autofocus?: boolean;
  secret?: boolean;
  /** Makes it a text area of this height. */
  rows?: number;
  /** Makes it a menu of values and their texts. */
  options?: [string, string][];
}

export function Field({ label, name, hint, value, onChange, rows, options, secret, placeholder, ...rest }: FieldProps) {
  const id = useId();
  const { invalid, message } = useInputError(id, label, name);
  const control = {
    ...rest,
    id,
    value,
    "aria-describedby": hint && `${id}-hint`,
    ...invalid,
    onInput: (event: Event) => onChange((event.target as HTMLInputElement).value),
  };
  const text = { ...control, placeholder, spellcheck: false, autocomplete: "off", autocapitalize: "off" } as const;
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {options ? (
        <select {...control}>
          {options.map(([option, name]) => (
            <option key={option} value={option}>
              {name}
            </option>
          ))}
        </select>
      ) : rows ? (
        <textarea {...text} rows={rows} />
      ) : secret ? (
        <input {...text} type="password" />
      ) : (
        <input {...text} type="text" />
      )}
      {message}
      {hint && (
        <span id={`${id}-hint`} class="muted small description">
          {hint}
        </span>
      )}
    </div>
  );
}

interface CheckProps extends Binding<boolean> {
  label: string;
  hint?: ComponentChildren;
  disabled?: boolean;
}

export function Check({ label, hint, value, onChange, disabled }: CheckProps) {
  return (
    <label class="check">
      <input type="checkbox" checked={value} disabled={disabled} onChange={(event) => onChange(event.currentTarget.checked)} />
      <span>
        {label}
        {hint && <span class="muted">{hint}</span>}
      </span>
    </label>
  );
}

/** A choice of one among a few options, each a value, a text and an explanation. */
export function Choice<T extends string>({
  label,
  options,
  value,
  onChange,
}: Binding<T> & { label: string; options: [T, string, string?][] }) {
  const name = useId();
  return (
    <div class="stack options" role="radiogroup" aria-label={label}>
      {options.map(([option, text, hint]) => (
        <label key={option} class="check">
          <input type="radio" name={name} checked={value === option} onChange={() => onChange(option)} />
          <span>
            {text}
            {hint && <span class="muted">{hint}</span>}
          </span>
        </label>
      ))}
    </div>
  );
}
