import { useLayoutEffect, useMemo } from "preact/hooks";
import { capitalize, withChoices } from "../data/format";
import { Invalid, type FieldError } from "../data/invalid";
import { Store, useStore } from "../data/store";
import { Notice } from "./layout";

// A dialog learns of an error from a dry run or from its button, and does not know its own inputs. So both sides list themselves here,
// and an error that no input takes remains a notice.

const reported = new Store<Invalid[]>([]);
const inputs = new Store<string[][]>([]);

function useListed<T>(store: Store<T[]>, item: T | undefined) {
  useLayoutEffect(() => {
    if (item === undefined) return;
    store.set([...store.value, item]);
    return () => store.set(store.value.filter((other) => other !== item));
  }, [store, item]);
}

/** An error about "periods[1]" or "job.kind" is one of the input "periods" or "job". */
function concerns({ field }: FieldError, names: string[]): boolean {
  return names.some((name) => field === name || field.startsWith(`${name}.`) || field.startsWith(`${name}[`));
}

/** Shows an error, beside its inputs if it names them. */
export function ErrorNotice({ error, alert }: { error?: Error; alert?: boolean }) {
  const invalid = error instanceof Invalid && error.fields.length > 0 ? error : undefined;
  useListed(reported, invalid);
  const names = useStore(inputs).flat();
  if (!error || invalid?.fields.every((field) => concerns(field, names))) return null;
  return (
    <Notice tone="bad" alert={alert}>
      {withChoices(error.message)}
    </Notice>
  );
}

/** Returns the attributes that mark the input with an id as invalid, and the message that goes below it. */
export function useInputError(id: string, label: string, name = label) {
  const names = useMemo(() => [name, label], [name, label]);
  useListed(inputs, names);
  const found = useStore(reported)
    .flatMap((error) => error.fields)
    .find((field) => concerns(field, names));
  const part = found?.field.startsWith(`${name}.`) ? `"${found.field.slice(name.length + 1)}" ` : "";
  const text = found && part + found.message;
  useLayoutEffect(() => {
    const message = text && document.getElementById(`${id}-error`);
    if (!message) return;
    message.closest("details")?.setAttribute("open", "");
    message.scrollIntoView({ block: "nearest" });
  }, [id, text]);
  if (!text) return {};
  return {
    invalid: { "aria-invalid": true, "aria-describedby": `${id}-error` },
    message: (
      <span id={`${id}-error`} class="field-error small wrap" role="alert">
        {capitalize(text).replace(/[^.?]$/, "$&.")}
      </span>
    ),
  };
}
