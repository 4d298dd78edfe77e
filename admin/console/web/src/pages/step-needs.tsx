import type { Schema } from "../data/api";
import { count, plural } from "../data/format";
import { encryptionKey, pretty } from "../data/json";
import { causeOf, groupBy, isHidden, refName } from "../data/needs";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { useCan } from "../data/session";
import { Button } from "../ui/button";
import { closeDialog } from "../ui/dialog";
import { Card, Notice } from "../ui/layout";
import { Remedies } from "../ui/plan";
import { State } from "../ui/state";
import { Table, type Column } from "../ui/table";
import { Code, JobLink, Time } from "../ui/values";
import { scheduleLink } from "./schedule-dialog";
import { WaiveButton } from "./waive";

type Step = Schema["StepNeeds"];
type Need = Schema["NeededStep"];

/** Links to a step's pipeline, and to its job if it has one. That pipeline's page may be the one behind the dialog. */
function StepLink({ to }: { to: Schema["StepRef"] }) {
  if (isHidden(to.schedule)) return <span>{refName(to)}</span>;
  return (
    <span class="wrap">
      <a href={scheduleLink(to.schedule)} onClick={closeDialog}>
        {refName(to)}
      </a>{" "}
      {to.job && <JobLink id={to.job} />}
    </span>
  );
}

/** The causes that pass without an operator. */
const passing = ["running", "queued", "not_due", "repeat", "releasing", "hidden"];

function Waiting({ step, cause }: { step: Step; cause: Schema["NeedCause"] }) {
  const { because, never, chain, omitted } = cause;
  const links = chain.map((link, i) => (
    <li key={i}>
      {i === 0 ? "waits for " : "which waits for "}
      <StepLink to={link} />
    </li>
  ));
  if (omitted) links.splice(chain.length / 2, 0, <li key="omitted">{`and so on, through ${plural(omitted, "more step")},`}</li>);
  return (
    <Notice tone={never || because === "dead" ? "bad" : passing.includes(because) ? "info" : "warn"}>
      <strong class="wrap">{`${never ? "A need can never be met" : "First cause"}: ${cause.text}`}</strong>
      <ol class="need-chain" aria-label="From the step to the first cause">
        <li class="wrap">{refName(step)}</li>
        {links}
      </ol>
      <div class="row need-actions">
        {cause.job && <Button href={href(`/jobs/${cause.job}`)}>{because === "dead" ? "Open the dead letter" : "Open the cause"}</Button>}
        <Remedies of={cause.remedies} />
      </div>
    </Notice>
  );
}

/** The result of a step, unless its job has left the history. */
function Result({ title, job }: { title: string; job?: number }) {
  const result = useQuery("/jobs/{id}", job ? { id: job, failures: 0 } : null, { every: "never" }).data?.result;
  return (
    <div class="stack tight">
      <span class="small wrap">{title}</span>
      {result == null || encryptionKey(result) ? (
        <span class="muted small">{result == null ? "No result is stored." : "The result is encrypted."}</span>
      ) : (
        <Code text={pretty(result)} />
      )}
    </div>
  );
}

/** No repair repeats a once-only step, so its operator compares what it did with what its input now is. */
function OnceOnly({ step }: { step: Step }) {
  const input = step.needs?.find((need) => need.state === "outdated" && !isHidden(need.schedule));
  const isSibling = input && !input.job && input.schedule === step.schedule && input.period === step.period;
  const siblings = useQuery("/jobs/{id}/children", isSibling ? { id: step.tree, limit: 1000 } : null, { every: "never" }).data?.children;
  const job = input?.job ?? siblings?.find(({ key, kind }) => (key ?? kind) === input?.step)?.id;
  return (
    <>
      <p>No repair changes it, because of once-only work that has happened. Correct any difference by hand, and then accept it.</p>
      <div class="halves">
        <Result title={`What ${step.step} returned then`} job={step.job} />
        {input && <Result title={`What ${input.step || input.schedule} returns now`} job={job} />}
      </div>
    </>
  );
}

function Outdated({ step }: { step: Step }) {
  return (
    <Notice tone="warn">
      <strong class="wrap">{`Outdated: ${refName(step)}`}</strong>
      {step.needs?.map(
        (need, i) =>
          need.state === "outdated" && (
            <p key={i}>
              <StepLink to={need} /> has run since this step started, or is itself outdated.
            </p>
          ),
      )}
      {step.remedy?.action === "accept" && <OnceOnly step={step} />}
      <div class="row need-actions">
        <Remedies of={[step.remedy]} />
        {step.remedy?.action !== "accept" && <WaiveButton selection={{ job: step.job, outdated: true }} />}
      </div>
    </Notice>
  );
}

function Blocking({ blocks: { text, names, pipelines } }: { blocks: Schema["Blocks"] }) {
  return (
    <Notice tone="warn">
      <strong>{`It blocks ${text}`}</strong>
      <p class="wrap">
        In{" "}
        {names.map((name, i) => [
          i > 0 && ", ",
          <a key={name} href={scheduleLink(name)}>
            {name}
          </a>,
        ])}
        {pipelines > names.length && ` and ${count(pipelines - names.length)} more`}
      </p>
    </Notice>
  );
}

/** Says why a step waits or is outdated, and what waits for it. */
export function NeedNotices({ step }: { step?: Step }) {
  return (
    <>
      {step?.cause && <Waiting step={step} cause={step.cause} />}
      {step?.outdated && <Outdated step={step} />}
      {step?.blocks && !step.cause && <Blocking blocks={step.blocks} />}
    </>
  );
}

const maxCauses = 3;

/** The same for a run, with one step for each cause. */
export function RunNeedNotices({ steps = [] }: { steps?: Step[] }) {
  const causes = groupBy(steps.filter(causeOf), (step) => refName(causeOf(step)!));
  const [largest] = steps.flatMap((step) => (!step.cause && step.blocks) || []).sort((a, b) => b.steps - a.steps);
  return (
    <>
      {causes.slice(0, maxCauses).map(([step]) => (
        <NeedNotices key={String(step.job)} step={{ ...step, blocks: undefined }} />
      ))}
      {causes.length > maxCauses && <p class="muted">{`Its steps have ${plural(causes.length - maxCauses, "more cause")}.`}</p>}
      {largest && <Blocking blocks={largest} />}
    </>
  );
}

function WaivedBy({ waived }: { waived: NonNullable<Need["waived"]> }) {
  return (
    <div class="muted small wrap">
      Waived <Time at={waived.at} /> by <span>{waived.by}</span>: <span>{waived.reason}</span>
    </div>
  );
}

/** Says which needs the steps of a run do without, and who decided that. */
export function Waivers({ steps = [] }: { steps?: Step[] }) {
  const waivers = steps.flatMap((step) => (step.needs ?? []).flatMap((need) => (need.waived ? { step, need, waived: need.waived } : [])));
  return (
    waivers.length > 0 && (
      <Notice tone="info">
        {waivers.slice(0, maxCauses).map(({ step, need, waived }, i) => (
          <div key={i}>
            {`${step.step} needs `}
            <StepLink to={need} />
            <WaivedBy waived={waived} />
          </div>
        ))}
        {waivers.length > maxCauses && <p class="muted">The steps of the run list the other waivers.</p>}
      </Notice>
    )
  );
}

const columns: Column<Need>[] = [
  {
    name: "Need",
    kind: "main",
    cell: (need) => (
      <>
        <StepLink to={need} />
        {need.waived && <WaivedBy waived={need.waived} />}
      </>
    ),
  },
  { name: "State", cell: (need) => <State state={need.state} /> },
];

/** The needs of a step, by period. */
export function NeedsCard({ step }: { step?: Step }) {
  const operator = useCan("operate");
  if (!step?.needs) return null;
  const { job, needs, more_needs: more } = step;
  const waiting = needs.filter((need) => need.state === "waiting");
  const waiveOne: Column<Need> = {
    name: "Actions",
    kind: "actions",
    cell: ({ state, schedule, step, period }) =>
      state === "waiting" && !isHidden(schedule) && <WaiveButton selection={{ job, schedule, step, periods: [period ?? "none"] }} />,
  };
  return (
    <Card flush title="Needs" actions={waiting.length > 0 && <WaiveButton selection={{ job }} text="Start without them" />}>
      <Table
        name="Needs"
        columns={operator && waiting.length > 1 ? [...columns, waiveOne] : columns}
        rows={needs}
        keyOf={(need) => String(needs.indexOf(need))}
      />
      {more && <p class="card-footer muted">{`And ${count(more)} more.`}</p>}
    </Card>
  );
}
