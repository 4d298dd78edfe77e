import { get, send, type Schema } from "../data/api";
import { parseField, pretty } from "../data/json";
import { manual } from "../data/periods";
import { href, type Params } from "../data/route";
import { timeZone } from "../data/store";
import { ActionDialog, Previewed, usePreview, type Outcome } from "../ui/action";
import { stepDescription } from "../ui/description";
import { Check, Field, useForm, type Binding } from "../ui/form";
import { Notice } from "../ui/layout";
import { ParamFields, toParam, toRow } from "./schedule-params";
import type { Step } from "./step-input";

type Schedule = Schema["Schedule"];

export const missedPolicies: Record<string, string> = { latest: "Run the latest", skip: "Skip them", all: "Run them all" };

export const overlapPolicies: Record<string, string> = {
  skip: "Skip the tick",
  queue: "Queue one tick",
  wait: "Run every tick, in order",
  cancel: "Cancel the earlier run",
  allow: "Run both",
};

export function scheduleLink(name: string, params?: Params): string {
  return href(`/schedules/${name}`, params);
}

/** Ticks as the schedule's own clock shows them, so that they can be compared with its expression. */
export function Ticks({ ticks }: { ticks: string[] }) {
  const weekday = (tick: string) => new Date(tick.slice(0, 10)).toLocaleDateString("en-US", { weekday: "short", timeZone: "UTC" });
  return (
    <ol class="stack tight">
      {ticks.map((tick) => (
        <li key={tick}>
          <time class="mono" dateTime={tick}>
            {`${weekday(tick)} ${tick.slice(0, 10)} ${tick.slice(11, 19)} `}
            <span class="muted">{tick.slice(19).replace("Z", "UTC")}</span>
          </time>
        </li>
      ))}
    </ol>
  );
}

function TickPreview({ cron, zone }: { cron: string; zone: string }) {
  const preview = usePreview([cron, zone], (signal) => get("/cron/ticks", { cron, zone, count: 5 }, signal));
  return (
    <Previewed preview={preview}>
      {({ ticks, notes }) =>
        !preview.error && (
          <Notice tone={notes ? "warn" : "neutral"}>
            <strong>Next ticks</strong>
            <Ticks ticks={ticks} />
            {notes?.map((note) => (
              <p key={note}>{note}</p>
            ))}
          </Notice>
        )
      }
    </Previewed>
  );
}

/** Writes seconds exactly, in the largest unit that divides them. */
function exactDuration(seconds = 0): string {
  const [size, unit] = ([86400, 3600, 60] as const).map((n, i) => [n, "dhm"[i]] as const).find(([n]) => seconds % n === 0) ?? [1, "s"];
  return seconds ? `${seconds / size}${unit}` : "";
}

function settingsOf(s?: Schedule) {
  return {
    description: s?.description ?? "",
    cron: s?.cron ?? "",
    zone: s?.zone ?? (timeZone.value || Intl.DateTimeFormat().resolvedOptions().timeZone),
    missed: s?.missed ?? "latest",
    overlap: s?.overlap ?? "skip",
    jitter: exactDuration(s?.jitter_seconds),
    window: exactDuration(s?.window_seconds),
    pace: String(s?.pace ?? ""),
    start: s?.start ?? "",
    end: s?.end ?? "",
  };
}

/** Returns the schedule's current version, unless someone has changed one of the edited settings since it was read. */
async function versionToEdit(seen: Schedule, edit: Record<string, unknown>): Promise<string> {
  const { schedule: current } = await get("/schedules/{name}", { name: seen.name, runs: 1 });
  const valuesOf = (s: Schedule): Record<string, unknown> => ({ ...s, ...settingsOf(s) });
  const [before, after] = [valuesOf(seen), valuesOf(current)];
  const differs = (name: string) =>
    before[name] === "(hidden)" ? current.updated_at !== seen.updated_at : pretty(before[name]) !== pretty(after[name]);
  const conflicts = Object.keys(edit).filter((name) => edit[name] !== undefined && differs(name));
  if (conflicts.length === 0) return current.updated_at;
  throw new Error(
    `Someone has changed this schedule since you opened it (${conflicts.join(", ").replaceAll("_", " ")}), so your edit was not saved. ` +
      "Close this dialog, and edit the new version.",
  );
}

const maxStepFields = 300;

function StepDescriptionFields({ schedule, value, onChange }: Binding<Record<string, string>> & { schedule: Schedule }) {
  const steps = (schedule.job as { children?: Step[] } | undefined)?.children ?? [];
  const names = [...new Set(steps.map(({ key, kind = "" }) => key ?? kind))];
  return (
    names.length > 0 && (
      <details>
        <summary>{`Descriptions of the ${names.length > maxStepFields ? `first ${maxStepFields} ` : ""}steps`}</summary>
        <div class="stack options">
          {names.slice(0, maxStepFields).map((name) => (
            <Field
              key={name}
              label={name}
              rows={1}
              value={stepDescription({ step_descriptions: value }, name) ?? ""}
              onChange={(text) => onChange({ ...value, [name]: text })}
            />
          ))}
        </div>
      </details>
    )
  );
}

/** A form for a new schedule, or for changing the given one. */
export function ScheduleDialog({ schedule }: { schedule?: Schedule }) {
  const hidden = schedule?.job === "(hidden)";
  const settings = settingsOf(schedule);
  const job = hidden ? "" : pretty(schedule ? schedule.job : { kind: "", queue: "default", args: {} });
  const pauseOnFailure = schedule?.pause_on_failure ?? false;
  const continueOnFailure = schedule?.continue_on_failure ?? false;
  const params = schedule?.params?.map(toRow) ?? [];
  const steps = schedule?.step_descriptions ?? {};
  const [form, bind] = useForm({ ...settings, job, params, steps, pauseOnFailure, continueOnFailure, name: "", paused: false });
  const zone = /^\W*(CRON_)?TZ=/i.test(form.cron) ? "" : form.zone.trim();

  const run = async (reason?: string): Promise<Outcome> => {
    // Only what was changed is sent, so that someone else's change to another setting survives.
    const changed = (name: keyof typeof settings, empty?: string) =>
      schedule && form[name] === settings[name] ? undefined : form[name].trim() || empty;
    const body = {
      zone: zone === form.zone.trim() ? changed("zone", "UTC") : undefined,
      description: changed("description", ""),
      missed: changed("missed"),
      overlap: changed("overlap"),
      jitter: changed("jitter", "none"),
      window: changed("window", "none"),
      pace: changed("pace", "none"),
      start: changed("start", "none"),
      end: changed("end", "none"),
      params: pretty(form.params) === pretty(params) ? undefined : form.params.map(toParam),
      step_descriptions: pretty(form.steps) === pretty(steps) ? undefined : form.steps,
      pause_on_failure: form.pauseOnFailure === pauseOnFailure ? undefined : form.pauseOnFailure,
      continue_on_failure: form.continueOnFailure === continueOnFailure ? undefined : form.continueOnFailure,
      reason,
    };
    const document = () => parseField("Job", form.job) as Schema["JobDefinition"];
    if (schedule) {
      const edit = { ...body, cron: changed("cron"), job: form.job === job ? undefined : document() };
      const version = await versionToEdit(schedule, edit);
      const result = await send("post", "/schedules/{name}", { ...edit, if_updated_at: version }, { params: { name: schedule.name } });
      return { message: result.changed ? `Saved schedule ${schedule.name}.` : "Nothing was changed." };
    }
    const name = form.name.trim();
    await send("post", "/schedules", { ...body, name, cron: form.cron, job: document(), paused: form.paused });
    return { message: `Created schedule ${name}.`, next: scheduleLink(name) };
  };

  return (
    <ActionDialog
      wide
      title={schedule ? `Edit schedule ${schedule.name}` : "New schedule"}
      confirm={schedule ? "Save" : "Create"}
      run={run}
    >
      <div class="fields">
        {!schedule && <Field label="Name" placeholder="nightly-import" required autofocus {...bind("name")} />}
        <Field label="Cron expression" placeholder="30 2 * * *, or @every 5m" required {...bind("cron")} />
        <Field label="Time zone" placeholder="UTC" {...bind("zone")} />
      </div>
      {form.cron.trim() && form.cron.trim() !== manual && <TickPreview cron={form.cron} zone={zone} />}
      <Field label="Description" hint="Plain text. Lists show its first line." rows={2} {...bind("description")} />
      {hidden && <Notice tone="warn">The job is in a hidden queue. Leave its field empty to keep it.</Notice>}
      <Field label="Job" hint='JSON with a "kind". Add "children" for a tree.' rows={8} {...bind("job")} />
      <ParamFields {...bind("params")} />
      <div class="fields">
        <Field label="If a run is in progress" options={Object.entries(overlapPolicies)} {...bind("overlap")} />
        <Field label="If ticks were missed" options={Object.entries(missedPolicies)} {...bind("missed")} />
      </div>
      <Check label="Pause on failure" hint="When a run's root dies or its tree stalls." {...bind("pauseOnFailure")} />
      <Check
        label="Continue on failure"
        hint="A stalled run does not hold up later ticks, and can still be retried."
        {...bind("continueOnFailure")}
      />
      {!schedule && <Check label="Paused at first" {...bind("paused")} />}
      {schedule && <StepDescriptionFields schedule={schedule} {...bind("steps")} />}
      <details>
        <summary>Start, end, jitter and pace</summary>
        <div class="fields">
          <Field label="Start" placeholder="Now, or 2027-01-31" {...bind("start")} />
          <Field label="End" placeholder="Never, or in 30d" {...bind("end")} />
          <Field label="Jitter" placeholder="None, or 5m" {...bind("jitter")} />
          <Field label="Oldest missed tick to run" placeholder="Default, or 6h" {...bind("window")} />
          <Field label="Missed ticks per second" placeholder="10, or 30/min" {...bind("pace")} />
        </div>
      </details>
    </ActionDialog>
  );
}
