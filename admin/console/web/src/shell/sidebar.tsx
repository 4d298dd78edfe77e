import { Keyboard, LogOut, Menu, Search, Settings, X } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { label } from "../data/format";
import { connected } from "../data/live";
import { href, useRoute } from "../data/route";
import { signOut, type Session } from "../data/session";
import { useStore } from "../data/store";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Field } from "../ui/form";
import { Icon } from "../ui/icon";
import { State } from "../ui/state";
import { toast } from "../ui/toast";
import { Brand } from "./gate";
import { FindDialog, PreferencesDialog, ShortcutsDialog } from "./keys";
import { sections } from "./sections";

/** Each database has a console of its own. Switching keeps the section but not an id, which would name another job there. */
function Databases({ caller, section }: { caller: Session; section: string }) {
  const { databases } = caller;
  if (databases.length < 2) return null;
  const open = (name: string) => {
    const url = new URL(databases.find((database) => database.name === name)?.url ?? "", location.href);
    url.hash = section;
    if (["http:", "https:"].includes(url.protocol)) location.assign(url);
  };
  return (
    <Field
      label="Database"
      options={databases.map(({ name }) => [name, name])}
      value={databases.find((d) => d.current)?.name ?? ""}
      onChange={open}
    />
  );
}

export function SignOut({ text }: { text?: boolean }) {
  const click = () => void signOut().catch((error: Error) => toast(error.message, "bad"));
  return (
    <Button kind={text ? undefined : "quiet"} icon={LogOut} label="Sign out" onClick={click}>
      {text && "Sign out"}
    </Button>
  );
}

export function Sidebar({ caller, skip }: { caller: Session; skip: () => void }) {
  const route = useRoute();
  const section = `/${route.path.split("/")[1] ?? ""}`;
  const [open, setOpen] = useState(false);
  const live = useStore(connected);
  useEffect(() => setOpen(false), [route]);
  return (
    <header class="sidebar">
      <Button class="skip" onClick={skip}>
        Skip to the content
      </Button>
      <div class="sidebar-content">
        <div class="sidebar-top">
          <Brand />
          <Button kind="quiet" icon={open ? X : Menu} label="Menu" expanded={open} onClick={() => setOpen(!open)} />
        </div>
        <div class={open ? "sidebar-menu open" : "sidebar-menu"}>
          <Databases caller={caller} section={section} />
          <Button class="search" icon={Search} onClick={() => openDialog(<FindDialog />)}>
            Find a job <kbd>/</kbd>
          </Button>
          <nav class="nav" aria-label="Sections">
            {[...Map.groupBy(sections, ({ group }) => group)].map(([group, entries]) => (
              <div key={group} role={group ? "group" : undefined} aria-label={group || undefined}>
                {group && <p aria-hidden="true">{group}</p>}
                {entries.map(({ path, name, icon }) => (
                  <a key={path} href={href(path)} aria-current={path === section ? "page" : undefined}>
                    <Icon of={icon} />
                    {name}
                  </a>
                ))}
              </div>
            ))}
          </nav>
          <div class="account">
            <div class="account-name">
              <strong class="clamp">{caller.actor}</strong>
              <p class="muted small">
                {`${label(caller.role)} in ${caller.schema}`}
                {caller.queues && `, limited to ${caller.queues.join(", ")}`}
              </p>
            </div>
            <div class="row">
              <span class="grow">{live ? <State state="connected" text="Live" /> : <State state="polling" />}</span>
              <Button kind="quiet" icon={Keyboard} label="Keyboard shortcuts" onClick={() => openDialog(<ShortcutsDialog />)} />
              <Button kind="quiet" icon={Settings} label="Preferences" onClick={() => openDialog(<PreferencesDialog />)} />
              {caller.can_sign_out && <SignOut />}
            </div>
          </div>
        </div>
      </div>
    </header>
  );
}
