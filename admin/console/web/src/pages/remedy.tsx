import { History, Play, Repeat, RotateCcw } from "lucide";
import { get, type Schema } from "../data/api";
import { href } from "../data/route";
import { useCan } from "../data/session";
import { Button } from "../ui/button";
import { openDialog, opening } from "../ui/dialog";
import { backfilling } from "./backfill";
import { byFilter, byIDs } from "./dead-selection";
import { RepeatOutdatedDialog } from "./downstream";
import { RerunDialog } from "./rerun";
import { RetryDialog } from "./retry-dialog";
import { ResumeDialog } from "./schedule-actions";
import { WaiveButton } from "./waive";

type Remedy = Schema["Remedy"];

async function rerunDialog({ tree, from }: Remedy) {
  const root = await get("/jobs/{id}", { id: tree, failures: 0 });
  return <RerunDialog root={root} job={from && /^\d+$/.test(from) ? await get("/jobs/{id}", { id: from, failures: 0 }) : root} />;
}

/** The button that opens the plan of a remedy. There is none for an action that this console does not know, or that the role forbids. */
export function RemedyButton({ remedy }: { remedy: Remedy }) {
  const { action, schedule = "", step, periods, jobs, tree, rerun, skip } = remedy;
  const operator = useCan("operate");
  if (action === "inspect") return <Button href={href(`/trees/${tree}`)}>{`Show tree #${tree}`}</Button>;
  if (!operator) return null;
  if (remedy.downstream)
    return (
      <Button icon={Repeat} onClick={() => openDialog(<RepeatOutdatedDialog remedy={remedy} />)}>
        Repeat outdated steps
      </Button>
    );
  switch (action) {
    case "waive":
    case "accept":
      return <WaiveButton selection={{ schedule: remedy.schedule, step, periods, job: jobs?.[0], outdated: action === "accept" }} />;
    case "retry": {
      const selection = jobs ? byIDs(jobs.map(String)) : byFilter({ tree: [String(tree)] }, `The dead letters of tree #${tree}`);
      return (
        <Button icon={RotateCcw} onClick={() => openDialog(<RetryDialog selection={selection} />)}>
          {jobs ? "Retry the cause" : "Retry the run"}
        </Button>
      );
    }
    case "backfill":
      return (
        <Button icon={History} onClick={backfilling(schedule, { periods, rerun, skip })}>
          {rerun ? "Run again" : "Make up"}
        </Button>
      );
    case "rerun":
      return <Button icon={Repeat} onClick={opening(() => rerunDialog(remedy))}>{`Rerun tree #${tree}`}</Button>;
    case "resume":
      return (
        <Button icon={Play} onClick={() => openDialog(<ResumeDialog schedule={{ name: schedule }} />)}>{`Resume ${schedule}`}</Button>
      );
    default:
      return null;
  }
}
