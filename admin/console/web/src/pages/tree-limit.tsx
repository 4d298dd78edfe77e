import { Gauge } from "lucide";
import { useState } from "preact/hooks";
import { send } from "../data/api";
import { parseNumber, plural } from "../data/format";
import { ActionDialog } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Field } from "../ui/form";

interface Props {
  tree: number;
  maxRunning?: number;
}

function LimitDialog({ tree, maxRunning }: Props) {
  const [text, setText] = useState(maxRunning ? String(maxRunning) : "");
  const run = async (reason?: string) => {
    const body = { max_running: parseNumber("Running jobs", text) ?? 0, reason };
    const { max_running } = await send("post", "/trees/{id}/limit", body, { params: { id: tree } });
    return { message: `Tree #${tree} runs ${max_running > 0 ? `${plural(max_running, "job")} at a time` : "any number of jobs"}.` };
  };
  return (
    <ActionDialog title={`Limit tree #${tree}`} confirm="Save" run={run}>
      <p>The limit applies across all queues and workers. Running jobs continue, and count against it.</p>
      <Field label="Running jobs" name="max_running" placeholder="No limit" value={text} onChange={setText} />
    </ActionDialog>
  );
}

/** Changes how many jobs of a tree may run at once. */
export function LimitTree(props: Props) {
  return (
    <Button icon={Gauge} onClick={() => openDialog(<LimitDialog {...props} />)}>
      Set limit
    </Button>
  );
}
