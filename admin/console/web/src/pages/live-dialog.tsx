import { ArrowRightLeft, Ban, CircleX, FastForward, Pause, Play, SignalHigh, type IconNode } from "lucide";
import { send, type Answer, type Schema } from "../data/api";
import { count, parseNumber, plural } from "../data/format";
import { href } from "../data/route";
import { Unevaluated, type LeftOut } from "../search/coverage";
import { ActionDialog, Previewed, usePreview, type Outcome } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Field, useForm } from "../ui/form";
import { Figure, Figures, Notice } from "../ui/layout";
import { Findings } from "../ui/plan";
import { confirmed } from "./confirmed";
import { FailureJobsNotice, RevertNotice, UnmetNeedsNotice, type FailurePlan } from "./failure-jobs";
import { Lifts, type Lifting } from "./lifts";
import { useDestination } from "./move";

const actions = {
  hold: { verb: "Hold", icon: Pause, effect: "Held jobs do not start until they are released. Running jobs continue." },
  release: { verb: "Release", icon: Play, effect: "Held jobs can start again." },
  "run-now": { verb: "Run now", icon: FastForward, effect: "Scheduled jobs become due. Holds, pauses and limits still apply." },
  priority: { verb: "Set priority", icon: SignalHigh, effect: "Jobs with lower values run first." },
  move: { verb: "Move", icon: ArrowRightLeft, effect: "The jobs keep their ids and their trees. Running jobs stay where they are." },
  "dead-letter": { verb: "Dead-letter", icon: CircleX, effect: "The jobs move to the dead-letter queue, from which they can be retried." },
  cancel: { verb: "Cancel", icon: Ban, effect: "Running jobs are asked to stop. This cannot be undone." },
} satisfies Record<string, { verb: string; icon: IconNode; effect: string }>;

export type LiveAction = keyof typeof actions;

/** The live jobs or trees that an action applies to: one by id, with its descendants, several by id, or all that match a filter. */
export interface Target {
  of: "jobs" | "trees";
  /** Says in words what is selected. */
  text: string;
  id?: number;
  ids?: number[];
  filter?: Schema["TreeFilter"];
}

interface Result extends FailurePlan, LeftOut, Lifting {
  reached: Schema["Reach"];
  findings?: Schema["ActionFinding"][] | null;
  /** The number of selected jobs or trees. */
  matched: number;
  /** The selected jobs whose descendants are affected too. */
  parents: number;
  finalizers?: Schema["FinalizersAbove"];
  pipelines?: number;
  runs?: Schema["NamedRun"][];
  as_of?: string;
  childless_kinds?: Answer<"/trees/cancel", "post">["childless_kinds"];
  outcome: Outcome;
}

interface Request {
  dry_run?: boolean;
  reason?: string;
  priority?: number;
  to_queue?: string;
  to_kind?: string;
  force?: boolean;
  as_of?: string;
  max_matched?: number;
}

async function apply(action: LiveAction, target: Target, request: Request, signal?: AbortSignal): Promise<Result> {
  const { of, id } = target;
  if (id !== undefined || action === "dead-letter") {
    const body = { ...request, below: (of === "jobs" && !request.to_kind) || undefined };
    const { reached, changed, stopping, ...plan } = await send("post", `/${of}/{id}/${action}`, body, { params: { id }, signal });
    const message = `Changed ${plural(changed, "job")}${stopping > 0 ? `; ${count(stopping)} running asked to stop` : ""}.`;
    return { ...plan, reached, matched: 1, parents: 0, outcome: { message } };
  }
  const body = { ...request, ids: target.ids, filter: target.filter, below: (of === "jobs" && action === "cancel") || undefined };
  const { parents, bulk, ...plan } = await send("post", `/${of}/${action}`, body, { signal });
  return {
    ...plan,
    parents: body.below ? parents : 0,
    outcome: bulk ? { next: href(`/bulks/${bulk.id}`) } : { message: "Nothing matches any more.", tone: "warn" },
  };
}

/** Names the finalizers above a cancellation that will run, or the finalizers and dependents that will be cancelled. */
function FinalizersNotice({ above, cancelled }: { above: Schema["FinalizersAbove"] | undefined; cancelled: boolean }) {
  const total = (cancelled ? above?.cancelled : above?.run) ?? 0;
  if (!above || total === 0) return null;
  const names = above.first.filter((f) => f.cancelled === cancelled).map((f) => `${f.kind} #${f.id}`);
  const effect = cancelled ? "cannot run without them, and will be cancelled" : "will run without them";
  return (
    <Notice tone="warn">{`${plural(total, cancelled ? "other job" : "finalizer")} ${effect}: ${names.join(", ")}${total > names.length ? ", …" : "."}`}</Notice>
  );
}

/** Names the runs that a plan reaches, and what it does to jobs that are not selected. */
function OtherEffects({ plan: { pipelines = 0, runs = [] } }: { plan: Result }) {
  const names = runs.flatMap(({ run }) => run ?? []);
  return (
    <>
      {names.length > 0 && <p class="muted wrap">{`Includes jobs of ${names.join("; ")}`}</p>}
      {pipelines > 0 && (
        <Notice tone="info">
          The jobs that a Go pipeline adds later follow it, except those of a stage that names its queue or is running now. Repeat the move
          for those.
        </Notice>
      )}
    </>
  );
}

/** Names the jobs that match the filter of an action on trees, and are left alone because they have no children. */
function Standalone({ kinds, filter = {} }: { kinds: Result["childless_kinds"]; filter: Target["filter"] }) {
  if (!kinds?.length) return null;
  const params = { queue: filter.queue, state: filter.held && "held", where: [filter.where ?? [], "parent=null"].flat() };
  return (
    <Notice tone="info">
      <p class="wrap">
        Standalone jobs are not trees, and stay as they are:{" "}
        {kinds.map(({ kind, jobs }, i) => [
          i > 0 && ", ",
          <a key={kind} href={href("/jobs", { ...params, kind })}>{`${kind} (${count(jobs)})`}</a>,
        ])}
      </p>
    </Notice>
  );
}

export function LiveDialog({ action, target }: { action: LiveAction; target: Target }) {
  const { verb, effect } = actions[action];
  const [form, bind] = useForm({ priority: "0" });
  const [to, destination] = useDestination(target.of === "jobs");
  const options = () => (action === "priority" ? { priority: parseNumber("Priority", form.priority) } : to);
  const preview = usePreview([form, to], async (signal) =>
    action === "move" && !to ? null : apply(action, target, { ...options(), dry_run: true }, signal),
  );
  const { matched = 0, parents = 0, reached, finalizers } = preview.data ?? {};
  const what = target.of === "trees" ? plural(matched, "tree") : plural(reached?.jobs ?? 0, "job");
  const confirm = action === "run-now" ? `Run ${what} now` : action === "priority" ? `Set the priority of ${what}` : `${verb} ${what}`;
  const run = async (reason?: string) => (await apply(action, target, { ...options(), ...confirmed(preview.data), reason })).outcome;
  const danger = action === "cancel" || action === "dead-letter";
  return (
    <ActionDialog
      title={
        action === "priority" || action === "run-now" ? verb : `${verb} ${target.of === "trees" && target.id ? "the tree" : target.of}`
      }
      confirm={preview.data ? confirm : verb}
      danger={danger}
      disabled={!preview.current || matched === 0}
      run={run}
    >
      <p class="muted wrap">{to?.to_kind && target.id ? `Only job #${target.id}` : target.text}</p>
      {action === "move" && destination(preview.error)}
      <Previewed preview={preview}>
        {() =>
          reached && (
            <Figures>
              <Figure name="Live jobs" value={count(reached.jobs)} note={`${count(reached.scheduled)} scheduled`} />
              <Figure name="Running" value={count(reached.running)} />
              <Figure name="Held" value={count(reached.held)} />
            </Figures>
          )
        }
      </Previewed>
      <Unevaluated of={preview.data} />
      <Lifts plan={preview.data} what="hold" />
      {preview.data?.findings && <Findings findings={preview.data.findings} />}
      <Standalone kinds={preview.data?.childless_kinds} filter={target.filter} />
      <UnmetNeedsNotice blocks={preview.data?.blocks} />
      <RevertNotice plan={preview.data} />
      <FailureJobsNotice plan={preview.data} />
      {parents > 0 && <Notice tone="warn">{`${count(parents)} of the selected jobs have live descendants, which are included.`}</Notice>}
      <FinalizersNotice above={finalizers} cancelled={false} />
      <FinalizersNotice above={finalizers} cancelled />
      {preview.data && <OtherEffects plan={preview.data} />}
      <Notice tone={danger ? "warn" : "info"}>{effect}</Notice>
      {action === "priority" && <Field label="Priority" required autofocus {...bind("priority")} />}
    </ActionDialog>
  );
}

/** A button for each of the named actions. */
export function LiveActions({ names, target }: { names: (LiveAction | false)[]; target: () => Target }) {
  return names.map(
    (name) =>
      name && (
        <Button key={name} icon={actions[name].icon} onClick={() => openDialog(<LiveDialog action={name} target={target()} />)}>
          {actions[name].verb}
        </Button>
      ),
  );
}
