import { Ban, Pause, Play, RotateCcw } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { send, type Schema } from "../data/api";
import { capitalize, count, duration, label, plural, rate, withChoices } from "../data/format";
import { pretty } from "../data/json";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { useCan } from "../data/session";
import { whyRefused } from "../data/stops";
import { ActionDialog, perform, usePreview } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Card, Facts, Notice, Page } from "../ui/layout";
import { List, Loaded } from "../ui/loaded";
import { ProgressBar } from "../ui/progress";
import { State } from "../ui/state";
import { Code, JobLink, Time, TreeLink } from "../ui/values";
import { bulkTitle } from "./bulks";
import { causeColumns, NoDeadLetters, useCauses } from "./causes";
import { byFilter } from "./dead-selection";
import { Lifts } from "./lifts";
import { OutdatedRuns, RepairProgress, useRepair } from "./repair-progress";
import { RetryDialog } from "./retry-dialog";

type Bulk = Schema["Bulk"];

function CancelDialog({ bulk }: { bulk: Bulk }) {
  const params = { id: bulk.id };
  const spared =
    usePreview(params, (signal) => send("post", "/bulks/{id}/cancel", { dry_run: true }, { params, signal })).data?.spared ?? 0;
  const run = async (reason?: string) => {
    const { changed } = await send("post", "/bulks/{id}/cancel", { reason, confirm: spared > 0 }, { params });
    return { message: changed ? "Cancelled the operation." : "The operation had already ended." };
  };
  return (
    <ActionDialog danger title={`Cancel bulk operation #${bulk.id}`} confirm="Cancel the operation" run={run}>
      <p>{`${count(bulk.left)} of ${count(bulk.matched)} will not be processed. What has been done is not undone, and the operation cannot be resumed.`}</p>
      {bulk.rerun?.downstream && <p>Steps that it has not repeated may stay outdated. The overview lists them.</p>}
      {spared > 0 && (
        <Notice tone="bad">{`Reapers then permanently delete ${plural(spared, "expired dead letter")} that retention spares only for this operation.`}</Notice>
      )}
    </ActionDialog>
  );
}

function Controls({ bulk }: { bulk: Bulk }) {
  const paused = bulk.state === "paused";
  const toggle = async () => {
    await send("post", paused ? "/bulks/{id}/resume" : "/bulks/{id}/pause", {}, { params: { id: bulk.id } });
    return {};
  };
  return (
    <>
      <Button icon={paused ? Play : Pause} onClick={() => perform(toggle)}>
        {paused ? "Resume" : "Pause"}
      </Button>
      <Button icon={Ban} onClick={() => openDialog(<CancelDialog bulk={bulk} />)}>
        Cancel
      </Button>
    </>
  );
}

/** Says whose pause the button above would lift, because it asks for no confirmation. */
function PausedBy({ id }: { id: number }) {
  const preview = usePreview(id, (signal) => send("post", "/bulks/{id}/resume", { dry_run: true }, { params: { id }, signal }));
  return <Lifts plan={preview.data} what="pause" />;
}

function Progress({ bulk }: { bulk: Bulk }) {
  const { jobs, trees, refused, failed, sums, outcomes } = bulk;
  const counts = [
    bulk.kind === "retry" && `${plural(jobs, "job")} restored in ${plural(trees, "tree")}`,
    bulk.rerun?.downstream
      ? `${plural(trees, "run has", "runs have")} a new tree`
      : bulk.rerun && `${plural(trees, "tree")} rerun, repeating ${plural(jobs, "job")}`,
    sums.skipped > 0 && `${count(sums.skipped)} skipped as superseded`,
    sums.released > 0 && `${count(sums.released)} released`,
    sums.detached > 0 && `${count(sums.detached)} detached`,
    sums.reopened > 0 && `${count(sums.reopened)} reopened`,
    bulk.resumed > 0 && `${plural(bulk.resumed, "finalizer")} resumed`,
    bulk.sums.cancelled > 0 && `${plural(bulk.sums.cancelled, "job")} cancelled because a child or dependency is missing`,
    !outcomes && bulk.died > 0 && `${count(bulk.died)} died again so far`,
    refused > 0 && `${count(refused)} refused`,
    failed > 0 && `${count(failed)} failed`,
  ];
  const others = outcomes ? outcomes.completed + outcomes.died + outcomes.cancelled + outcomes.live - jobs : 0;
  const selected = bulk.rerun ? "tree" : bulk.live ? (bulk.live.scope === "tree" ? "tree" : "job") : "dead letter";
  return (
    <Card
      title="Progress"
      actions={<span class="muted">{`${count(bulk.processed)} of ${plural(bulk.matched, selected)} processed`}</span>}
    >
      <ProgressBar large progress={bulk.progress} />
      <p class="muted">{counts.filter(Boolean).join(" · ")}</p>
      {others > 0 && (
        <p class="muted">{`The bar also counts ${plural(others, "finalizer or new child", "finalizers and new children")} of those jobs.`}</p>
      )}
      {bulk.kind === "retry" && !outcomes && <p class="muted">What has become of them appears when a reaper has counted it.</p>}
    </Card>
  );
}

function Problems({ bulk }: { bulk: Bulk }) {
  if (bulk.refused + bulk.failed === 0) return null;
  return (
    <Card title="Refused and failed">
      <Facts of={Object.fromEntries(Object.entries(bulk.refused_by).map(([because, n]) => [capitalize(whyRefused(because)), count(n)]))} />
      <details>
        <summary>Examples</summary>
        <ul class="stack tight">
          {bulk.refusals.map((r) => (
            <li key={r.id}>
              <JobLink id={r.id} /> {capitalize(withChoices(r.detail || whyRefused(r.because)))}
            </li>
          ))}
          {bulk.failures.map((f) => (
            <li key={f.id}>
              <JobLink id={f.id} /> <code class="wrap">{f.error}</code>
            </li>
          ))}
        </ul>
      </details>
    </Card>
  );
}

function Settings({ bulk }: { bulk: Bulk }) {
  const { canary, stop, rerun } = bulk;
  const filter = bulk.filter ?? bulk.live?.filter;
  const overrides = Object.entries(rerun ?? {}).flatMap(([name, value]) => (value === true && name !== "downstream" ? label(name) : []));
  const options = Object.entries(bulk.options).map(([name, value]) =>
    value === true
      ? label(name)
      : name.endsWith("_ns")
        ? `${label(name.slice(0, -3))} ${duration(Number(value) / 1e9)}`
        : `${label(name)} ${String(value)}`,
  );
  return (
    <Card title="Details">
      <Facts
        of={{
          Actor: bulk.actor,
          Reason: bulk.reason,
          Started: <Time exact at={bulk.started_at} />,
          Took: bulk.finished_at && duration(bulk.took_seconds),
          Selection: rerun?.where && (
            <a class="mono wrap" href={href("/jobs", { tab: "search", where: rerun.where, queue: rerun.queues })}>
              {rerun.where.join(" · ")}
            </a>
          ),
          "Not evaluated": rerun?.unevaluated && plural(rerun.unevaluated, "job"),
          "From step": rerun?.from,
          "Skipped steps": rerun?.skip?.join(", "),
          Options: [...options, ...overrides].join(", "),
          Rate: bulk.pace > 0 ? rate(bulk.pace) : "No limit",
          Canary: canary && `${plural(canary.trees, "tree")} within ${duration(canary.within_seconds)}${canary.passed ? ": passed" : ""}`,
          "Canary trees": canary && canary.restored.length > 0 && (
            <span class="row">
              {canary.restored.slice(0, 20).map((id) => (
                <TreeLink key={id} id={id} />
              ))}
            </span>
          ),
          Stops: stop && `if over ${count(100 * stop.share)}% die, after ${plural(stop.after, "job")}`,
        }}
      />
      {filter && (
        <details>
          <summary>Filter</summary>
          <Code text={pretty(filter)} />
        </details>
      )}
    </Card>
  );
}

function WhatIsLeft() {
  const operator = useCan("operate");
  const list = useCauses({});
  const columns = causeColumns({}, operator);
  return (
    <Card
      flush
      title={list.data?.total ? `What is left: ${plural(list.data.total, "dead letter")}` : "What is left"}
      actions={
        <>
          <Button href={href("/")}>Go to the overview</Button>
          {operator && Boolean(list.data?.total) && (
            <Button icon={RotateCcw} onClick={() => openDialog(<RetryDialog selection={byFilter({})} />)}>
              Retry all
            </Button>
          )}
        </>
      }
    >
      <List name="Remaining causes" list={list} columns={columns} empty={<NoDeadLetters filtered={false} />} />
    </Card>
  );
}

export function BulkPage({ id }: { id: string }) {
  const operator = useCan("operate");
  const [active, setActive] = useState(true);
  const query = useQuery("/bulks/{id}", { id }, { every: 1, poll: active });
  const bulk = query.data;
  const pipelines = useRepair(bulk);
  const settled =
    Boolean(bulk?.finished_at) && bulk?.progress.state !== "started" && bulk?.outcomes?.final !== false && !bulk?.rerun?.outcomes?.live;
  useEffect(() => setActive(!settled), [settled]);
  return (
    <Page
      title={bulk ? bulkTitle(bulk) : `Bulk operation #${id}`}
      summary={
        bulk?.rerun?.downstream &&
        "Each run gets a new tree, whose steps wait for their needs. The work is done when these trees have completed."
      }
      crumbs={[["Bulk operations", href("/bulks")]]}
      badges={bulk && <State state={bulk.progress.state} />}
      actions={
        <>
          {bulk?.rerun?.downstream && (
            <Button href={href("/")}>{bulk.progress.state === "failed" ? "Show what has failed" : "Go to the overview"}</Button>
          )}
          {bulk?.filter?.root_id && <Button href={href(`/trees/${bulk.filter.root_id}`)}>Show the tree</Button>}
          {operator && bulk && !bulk.finished_at && <Controls bulk={bulk} />}
        </>
      }
    >
      <Loaded query={query}>
        {(bulk) => (
          <>
            <OutdatedRuns pipelines={pipelines} />
            <div class="columns">
              <div class="stack">
                <Progress bulk={bulk} />
                {operator && bulk.state === "paused" && <PausedBy id={bulk.id} />}
                {bulk.why && <Notice tone={bulk.state === "stopped" ? "bad" : "info"}>{capitalize(bulk.why)}</Notice>}
                {bulk.state === "done" && bulk.shortfall && <Notice tone="bad">{`Incomplete: ${bulk.shortfall}.`}</Notice>}
                <Problems bulk={bulk} />
              </div>
              <Settings bulk={bulk} />
            </div>
            <RepairProgress pipelines={pipelines} />
            {bulk.finished_at && !bulk.live && !bulk.rerun && <WhatIsLeft />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
