import { Check, Hourglass, X } from "lucide";
import { send, type Schema } from "../data/api";
import { count, plural } from "../data/format";
import { parseField } from "../data/json";
import { useQuery } from "../data/query";
import { href, useRoute } from "../data/route";
import { useRows } from "../data/rows";
import { useCan } from "../data/session";
import { Unevaluated } from "../search/coverage";
import { SearchBar } from "../search/search-bar";
import { ActionDialog, Previewed, usePreview } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Field, useForm } from "../ui/form";
import { Card, Empty, Figure, Figures, Notice, Page } from "../ui/layout";
import { List } from "../ui/loaded";
import { JobLink, Time, TreeLink } from "../ui/values";
import { confirmed } from "./confirmed";
import { FailureJobsNotice } from "./failure-jobs";

type Step = Schema["WaitingSignal"];

export const signalKind = "coppice.signal";

/** The most steps that a tree's page shows. */
const shownSteps = 3;

function SignalDialog({ step, reject }: { step: Step; reject: boolean }) {
  const [{ payload, note }, bind] = useForm({ payload: "", note: "" });
  const verb = reject ? "Reject" : "Approve";
  const preview = usePreview(null, async (signal) =>
    reject ? send("post", "/jobs/{id}/signal", { reject, dry_run: true }, { params: { id: step.job }, signal }) : null,
  );
  const run = async () => {
    const body = { reject, reason: note.trim() || undefined, payload: payload.trim() ? parseField("Payload", payload) : undefined };
    const sent = await send("post", "/jobs/{id}/signal", body, { params: { id: step.job } });
    const done = reject ? "rejected" : "approved";
    return sent.status === "repeated"
      ? { message: `${sent.actor} had already ${done} job #${step.job}. Nothing changed.`, tone: "warn" as const }
      : { message: `You ${done} job #${step.job}.` };
  };
  return (
    <ActionDialog
      noReason
      title={`${verb} job #${step.job}`}
      confirm={verb}
      danger={reject}
      disabled={reject && !preview.current}
      run={run}
    >
      <Subject step={step} />
      {reject && <Previewed preview={preview}>{(plan) => <FailureJobsNotice plan={plan} />}</Previewed>}
      <p>{reject ? "The step becomes a dead letter. If it is retried, it waits again." : "The step completes. This cannot be undone."}</p>
      {!reject && <Field label="Payload" rows={4} hint="Optional JSON, which becomes the step's result." {...bind("payload")} />}
      <Field label="Note" placeholder="Optional; recorded in the audit log" {...bind("note")} name="reason" />
    </ActionDialog>
  );
}

/** Answers every step that waits for one signal, in one queue if that is given. */
function AnswerAllDialog({ names, queue, where, reject }: { names: string[]; queue?: string; where: string[]; reject: boolean }) {
  const [{ name, payload }, bind] = useForm({ name: names[0] ?? "", payload: "" });
  const [verb, path] = reject ? (["Reject", "/signals/reject"] as const) : (["Approve", "/signals/send"] as const);
  const selection = { name, queue, where: where.length > 0 ? where : undefined }; // the API refuses an empty list
  const preview = usePreview(name, (signal) => send("post", path, { ...selection, dry_run: true }, { signal }));
  const matched = preview.data?.matched ?? 0;
  const run = async (reason?: string) => {
    const body = { ...selection, reason, payload: payload.trim() ? parseField("Payload", payload) : undefined };
    const { delivered, skipped } = await send("post", path, { ...body, ...confirmed(preview.data) });
    return {
      message: `You ${reject ? "rejected" : "approved"} ${plural(delivered, "step")}${skipped > 0 ? `; ${count(skipped)} no longer waited` : ""}.`,
    };
  };
  return (
    <ActionDialog
      title={`${verb} all that wait for a signal`}
      confirm={preview.data ? `${verb} ${plural(matched, "step")}` : verb}
      danger={reject}
      disabled={!preview.current || matched === 0}
      run={run}
    >
      {where.length > 0 && <p class="muted wrap">{where.join(" · ")}</p>}
      <Unevaluated of={preview.data} noun="step" />
      <Field label="Signal" options={names.map((name) => [name, name])} {...bind("name")} />
      <Previewed preview={preview}>
        {() => (
          <Figures>
            <Figure name="Waiting steps" value={count(matched)} note={queue ? `in queue ${queue}` : "in all queues"} />
          </Figures>
        )}
      </Previewed>
      <FailureJobsNotice plan={preview.data} />
      <p>{reject ? "The steps become dead letters." : "The steps complete. This cannot be undone."}</p>
      {!reject && <Field label="Payload" rows={4} hint="Optional JSON, which becomes each step's result." {...bind("payload")} />}
    </ActionDialog>
  );
}

function Subject({ step }: { step: Step }) {
  return (
    <div>
      <strong class="wrap">{step.name}</strong>
      {step.prompt && <div class="wrap">{step.prompt}</div>}
    </div>
  );
}

function Answers({ step }: { step: Step }) {
  return (
    useCan("operate") && (
      <div class="row">
        <Button icon={X} onClick={() => openDialog(<SignalDialog reject step={step} />)}>
          Reject
        </Button>
        <Button kind="primary" icon={Check} onClick={() => openDialog(<SignalDialog reject={false} step={step} />)}>
          Approve
        </Button>
      </div>
    )
  );
}

/** Shows the steps of a tree that wait for a signal, or only the given one, with their answers. */
export function WaitingSteps({ tree, only }: { tree: number; only?: number }) {
  const page = only ? { cursor: String(BigInt(String(only)) - 1n), limit: 1 } : { limit: shownSteps };
  const answer = useQuery("/signals", { tree, ...page }, { every: 3 }).data;
  const steps = answer?.signals.filter((step) => !only || String(step.job) === String(only)) ?? [];
  return (
    <>
      {steps.map((step) => (
        <Notice key={String(step.job)} tone="warn">
          <div class="row">
            <div class="grow">
              <Subject step={step} />
              <div class="small">
                <JobLink id={step.job} /> has waited for this signal since <Time exact at={step.since} />
                {step.timeout_at && [", and times out at ", <Time key="timeout" exact at={step.timeout_at} />]}
              </div>
            </div>
            <Answers step={step} />
          </div>
        </Notice>
      ))}
      {!only && Boolean(answer?.next) && <a href={href("/signals", { tree: String(tree) })}>Show all steps that wait for a signal</a>}
    </>
  );
}

export function SignalsPage() {
  const operator = useCan("operate");
  const { query } = useRoute();
  const [tree, name, queue] = ["tree", "name", "queue"].map((param) => query.get(param) || undefined);
  const where = query.getAll("where");
  const filter = { tree, name, queue, where };
  const list = useRows(
    "/signals",
    filter,
    (answer) => answer.signals,
    (step) => String(step.job),
    true,
  );
  const names = [...new Set(list.rows?.map((step) => step.name))];
  const answerAll = (reject: boolean) => () => openDialog(<AnswerAllDialog names={names} queue={queue} where={where} reject={reject} />);
  const actions = (
    <>
      <Button icon={X} onClick={answerAll(true)}>
        Reject all
      </Button>
      <Button icon={Check} onClick={answerAll(false)}>
        Approve all
      </Button>
    </>
  );
  return (
    <Page
      actions={operator && !tree && names.length > 0 && actions}
      title={tree ? `Signals of tree #${tree}` : "Signals"}
      summary="The steps that wait for a signal or an approval, oldest first."
    >
      <SearchBar
        noColumns
        source={{ noun: "step", filter, similar: { kind: signalKind, state: "waiting", queue, where }, textField: "args" }}
        menus={[
          { name: "name", label: "Signal", options: [["", "Any signal"], ...names.map((signal): [string, string] => [signal, signal])] },
        ]}
        chips={{ queue: "Queue" }}
      />
      <Unevaluated of={list.data} noun="step" />
      <Card flush>
        <List
          name="Waiting steps"
          list={list}
          empty={
            <Empty
              icon={Hourglass}
              tone="good"
              title={name || queue || where.length > 0 ? "No waiting step matches" : "Nothing waits for a signal"}
            >
              Steps that wait for an approval or another system appear here.
            </Empty>
          }
          columns={[
            { name: "Signal", kind: "main", cell: (s) => <Subject step={s} /> },
            { name: "Job", cell: (s) => <JobLink id={s.job} /> },
            {
              name: "Tree",
              cell: (s) => (
                <>
                  <span>{s.tree_kind}</span> <TreeLink id={s.tree} />
                </>
              ),
            },
            { name: "Since", cell: (s) => <Time at={s.since} /> },
            { name: "Times out", cell: (s) => (s.held ? "Held" : <Time at={s.timeout_at} />) },
            { name: "Answer", kind: "actions", cell: (s) => <Answers step={s} /> },
          ]}
        />
      </Card>
    </Page>
  );
}
