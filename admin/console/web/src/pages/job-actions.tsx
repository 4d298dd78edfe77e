import { CopyPlus, LifeBuoy, Lock, Pencil, Pin, PinOff, Undo2 } from "lucide";
import { send, type Schema } from "../data/api";
import { jobName } from "../data/runs";
import { useCan } from "../data/session";
import { ActionDialog, Previewed, usePreview } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { KeepDialog } from "./dead-dialogs";
import { DeadActions } from "./dead-actions";
import { byIDs } from "./dead-selection";
import { DecisionDialog } from "./decisions";
import { FailureJobsNotice } from "./failure-jobs";
import { InsertDialog } from "./insert-dialog";
import { LiveActions } from "./live-dialog";
import { EditJobDialog } from "./live-edit";
import { RerunButton, useRoot } from "./rerun";
import { signalKind } from "./signals";

type Job = Schema["Job"];

const repairs = {
  rescue: {
    verb: "Rescue",
    done: "Rescued",
    effect: "The job is treated as if its worker had died. If the worker is still running it, it may run twice.",
  },
  seal: { verb: "Seal", done: "Sealed", effect: "No more children can be added. The job runs when those that it has are finished." },
};

function RepairDialog({ id, action }: { id: number; action: keyof typeof repairs }) {
  const { verb, done, effect } = repairs[action];
  const preview = usePreview(null, (signal) => send("post", `/jobs/{id}/${action}`, { dry_run: true }, { params: { id }, signal }));
  const run = async (reason?: string) => {
    await send("post", `/jobs/{id}/${action}`, { reason }, { params: { id } });
    return { message: `${done} job #${id}.` };
  };
  return (
    <ActionDialog title={`${verb} job #${id}`} confirm={verb} disabled={!preview.current} run={run}>
      <p>{effect}</p>
      <Previewed preview={preview}>{(plan) => <FailureJobsNotice plan={plan} />}</Previewed>
    </ActionDialog>
  );
}

/** The actions that a job's state and the caller's role allow. */
export function JobActions({ job }: { job: Job }) {
  const operator = useCan("operate");
  const producer = useCan("insert");
  const { id, state, held, kept } = job;
  const root = useRoot(job.place === "history" ? job : undefined);
  const select = () => byIDs([String(id)]);
  const target = () => ({
    of: "jobs" as const,
    id,
    text: `${jobName(job)} #${id}${job.children.pending > 0 ? " and its live descendants" : ""}`,
  });
  return (
    <>
      {/* The copy of a once-only job would be an ordinary job, and do the same work again. */}
      {producer && job.kind !== signalKind && !job.once_only && (
        <Button icon={CopyPlus} onClick={() => openDialog(<InsertDialog from={job} />)}>
          Duplicate
        </Button>
      )}
      <RerunButton job={job} root={root} />
      {operator && job.place === "dead" && (
        <>
          <Button icon={kept ? PinOff : Pin} onClick={() => openDialog(<KeepDialog keep={!kept} selection={select()} />)}>
            {kept ? "Stop keeping" : "Keep"}
          </Button>
          <DeadActions select={select} />
        </>
      )}
      {operator && job.dismissal && (
        <Button icon={Undo2} onClick={() => openDialog(<DecisionDialog action="undismiss" selection={select()} />)}>
          Undismiss
        </Button>
      )}
      {operator && job.place === "live" && (
        <>
          {state === "running" && (
            <Button icon={LifeBuoy} onClick={() => openDialog(<RepairDialog id={id} action="rescue" />)}>
              Rescue
            </Button>
          )}
          {state !== "running" && job.kind !== signalKind && (
            <Button icon={Pencil} onClick={() => openDialog(<EditJobDialog job={job} />)}>
              Edit args
            </Button>
          )}
          {!job.sealed && !job.blocked && job.seal_by && job.kind !== signalKind && (
            <Button icon={Lock} onClick={() => openDialog(<RepairDialog id={id} action="seal" />)}>
              Seal
            </Button>
          )}
          <LiveActions
            target={target}
            names={[held ? "release" : "hold", state === "scheduled" && "run-now", "priority", "move", "dead-letter", "cancel"]}
          />
        </>
      )}
    </>
  );
}
