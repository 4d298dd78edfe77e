import { send, type Schema } from "../data/api";
import { count, parseNumber, plural, rate } from "../data/format";
import { pretty } from "../data/json";
import { usePreview } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Field, useForm } from "../ui/form";
import { Facts, Notice } from "../ui/layout";
import { ChangeDialog, type PlanParts } from "../ui/plan";

type Limit = Schema["Limit"];
type Settings = Pick<Limit, "max_running" | "rate" | "burst">;

/** The API counts a limit's waiting jobs up to this number. */
export const maxParked = 1000;

export function describeLimit({ max_running, rate: perSecond, burst }: Settings): string {
  const parts = [
    max_running > 0 && `at most ${plural(max_running, "running job")}`,
    perSecond > 0 && `${rate(perSecond)} in bursts of ${count(burst)}`,
  ];
  return parts.filter(Boolean).join(", and ");
}

function partsOf(plan: Schema["LimitChange"]): PlanParts {
  const { replaces: old, parked } = plan;
  const dropped = [
    !!old?.max_running && !plan.max_running && `the cap of ${plural(old.max_running, "running job")}`,
    !!old?.rate && !plan.rate && `the rate of ${rate(old.rate)}`,
  ].filter(Boolean);
  const isRaised = old && (["max_running", "rate"] as const).some((name) => old[name] > 0 && (plan[name] || Infinity) > old[name]);
  return {
    work: <Facts of={{ Now: old ? describeLimit(old) : "no limit", Afterwards: describeLimit(plan) }} />,
    findings: (
      <>
        {dropped.length > 0 && <Notice tone="warn">{`This removes ${dropped.join(" and ")}.`}</Notice>}
        {isRaised && parked > 0 && (
          <Notice tone="warn">{`${plural(parked, "waiting job", undefined, parked >= maxParked)} can then start sooner.`}</Notice>
        )}
      </>
    ),
    undo: { text: `You can ${old ? "set it back" : "remove it again"}. Jobs that have started continue.` },
  };
}

function settingsOf(limit?: Settings): string {
  return pretty(limit && [limit.max_running, limit.rate, limit.burst]);
}

/** Changes a limit, or adds one. A new limit never replaces another: the dialog then shows that, and offers to change it. */
export function LimitDialog({ limit, typed }: { limit?: Limit; typed?: Record<keyof Settings, string> }) {
  const text = (n?: number) => (n ? String(n) : "");
  const shownRate = limit?.rate ? rate(limit.rate) : "";
  const [form, bind] = useForm({
    key: limit?.key ?? "",
    max_running: typed?.max_running || text(limit?.max_running),
    rate: typed?.rate || shownRate,
    burst: typed?.burst || text(limit?.rate && limit.burst),
  });
  const key = limit?.key ?? form.key.trim();
  const isEmpty = !form.max_running.trim() && !form.rate.trim();
  const settings = () => {
    const rate = (form.rate === shownRate ? text(limit?.rate) : form.rate.trim()) || undefined; // the shown rate may be rounded
    return {
      max_running: parseNumber("Running jobs", form.max_running),
      rate,
      burst: rate ? parseNumber("Burst", form.burst) : undefined,
    };
  };
  const dryRun = (signal?: AbortSignal) =>
    send("post", "/limits/{key}", { ...(isEmpty ? { max_running: 1 } : settings()), dry_run: true }, { params: { key }, signal });
  const preview = usePreview(form, async (signal) => (key ? dryRun(signal) : null));
  const plan = preview.error ? undefined : preview.data;
  const existing = limit ? undefined : plan?.replaces;
  const run = async (reason?: string) => {
    if (settingsOf((await dryRun()).replaces) !== settingsOf(plan?.replaces))
      throw new Error("Someone has changed this limit since the plan was made, so yours was not saved. Close this dialog, and try again.");
    await send("post", "/limits/{key}", { ...settings(), reason }, { params: { key } });
    return { message: `Saved limit ${key}.` };
  };
  return (
    <ChangeDialog
      title={limit ? `Limit ${key}` : "New limit"}
      confirm="Save"
      disabled={!preview.current || !plan || isEmpty || !!existing}
      run={run}
      preview={preview}
      parts={plan && !isEmpty && !existing ? partsOf(plan) : null}
    >
      {!limit && <Field label="Key" hint="The limit key that jobs are inserted with." required autofocus {...bind("key")} />}
      {existing && (
        <Notice tone="warn">
          <div class="row finding">
            <span class="grow wrap">{`${existing.key} has a limit already: ${describeLimit(existing)}.`}</span>
            <Button onClick={() => openDialog(<LimitDialog key={existing.key} limit={existing} typed={form} />)}>Change that limit</Button>
          </div>
        </Notice>
      )}
      <div class="fields">
        <Field label="Running jobs" placeholder="No limit" {...bind("max_running")} />
        <Field label="Rate of starts" placeholder="No limit, or 30/min" {...bind("rate")} />
        <Field label="Burst" placeholder="One second's worth" {...bind("burst")} />
      </div>
      {limit && isEmpty && <p class="muted">A limit needs a number of running jobs or a rate. To lift it, remove it.</p>}
    </ChangeDialog>
  );
}
