import { Fragment } from "preact";
import { useState } from "preact/hooks";
import { refreshAll } from "../data/api";
import { toCondition } from "../data/conditions";
import { href, navigate } from "../data/route";
import { shortcuts, theme, timeZone, useStore } from "../data/store";
import { Button } from "../ui/button";
import { closeDialog, Dialog, openDialog } from "../ui/dialog";
import { Check, Field } from "../ui/form";
import { sections } from "./sections";

/** Handles the keyboard shortcuts, until the returned function is called. */
export function listenForKeys(): () => void {
  let previous = "";
  const onKey = (event: KeyboardEvent) => {
    const typing = (event.target as Element).matches("input:not([type=checkbox]), textarea, select");
    const modified = event.ctrlKey || event.metaKey || event.altKey;
    if (shortcuts.value === "off" || typing || modified || document.querySelector("dialog")) return;
    const section = previous === "g" && sections.find(({ key }) => key === event.key);
    previous = event.key;
    if (section) navigate(href(section.path));
    else if (event.key === "?") openDialog(<ShortcutsDialog />);
    else if (event.key === "/") openDialog(<FindDialog />);
    else if (event.key === "r") refreshAll();
    else return;
    event.preventDefault();
  };
  addEventListener("keydown", onKey);
  return () => removeEventListener("keydown", onKey);
}

export function ShortcutsDialog() {
  const keys = [
    ["/", "Find a job"],
    ["r", "Refresh, and update all lists"],
    ...sections.map(({ key, name }) => [`g ${key}`, name]),
    ["?", "Show these shortcuts"],
    ["Esc", "Close a dialog"],
  ];
  return (
    <Dialog title="Keyboard shortcuts">
      <dl class="facts">
        {keys.map(([sequence = "", name]) => (
          <Fragment key={sequence}>
            <dt class="row">
              {sequence.split(" ").map((key) => (
                <kbd key={key}>{key}</kbd>
              ))}
            </dt>
            <dd>{name}</dd>
          </Fragment>
        ))}
      </dl>
    </Dialog>
  );
}

export function FindDialog() {
  const [text, setText] = useState("");
  const find = () => {
    const search = text.trim();
    const id = /^#(\d[\d,]*)$/.exec(search)?.[1]; // a bare number may as well be a customer's, so the search offers both
    closeDialog();
    navigate(id ? href(`/jobs/${id.replaceAll(",", "")}`) : href("/jobs", { tab: "search", where: toCondition("args", search) }));
  };
  return (
    <Dialog
      title="Find a job"
      onSubmit={find}
      footer={
        <Button submit kind="primary">
          Find
        </Button>
      }
    >
      <Field
        label="Id, condition, or a part of its args"
        placeholder="#4711, args.user.id=7 or ann@example.com"
        autofocus
        required
        value={text}
        onChange={setText}
      />
    </Dialog>
  );
}

export function PreferencesDialog() {
  const zones = [...new Set(["UTC", ...Intl.supportedValuesOf("timeZone")])].map((zone): [string, string] => [zone, zone]);
  const local = Intl.DateTimeFormat().resolvedOptions().timeZone;
  return (
    <Dialog
      title="Preferences"
      footer={
        <Button submit kind="primary">
          Done
        </Button>
      }
    >
      <Field
        label="Theme"
        options={[
          ["system", "Same as the system"],
          ["light", "Light"],
          ["dark", "Dark"],
        ]}
        value={useStore(theme)}
        onChange={(value) => theme.set(value)}
      />
      <Field
        label="Time zone"
        hint="Applies to all times and charts."
        options={[["", `Same as the browser (${local})`], ...zones]}
        value={useStore(timeZone)}
        onChange={(value) => timeZone.set(value)}
      />
      <Check label="Keyboard shortcuts" value={useStore(shortcuts) === "on"} onChange={(on) => shortcuts.set(on ? "on" : "off")} />
    </Dialog>
  );
}
