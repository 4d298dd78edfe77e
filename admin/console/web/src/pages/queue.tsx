import { CirclePause, Play, Scale } from "lucide";
import { get, type Schema } from "../data/api";
import { useQuery } from "../data/query";
import { href, useRoute } from "../data/route";
import { isLocal } from "../data/runs";
import { useCan } from "../data/session";
import { Button } from "../ui/button";
import { openDialog, opening } from "../ui/dialog";
import { Card, Page } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { State } from "../ui/state";
import { Finding, ProblemFinding } from "./problems";
import { PauseDialog, QueueList } from "./queues";
import { describeOrder, FairDialog, Shares } from "./shares";

/** What the status says about one queue. */
function Obstacles({ name, status }: { name: string; status: Schema["Status"] }) {
  const operator = useCan("operate");
  const problems = status.problems.filter(({ queue, schedule, repeats }) => queue === name && !schedule && !repeats);
  const paused = status.paused_queues.includes(name);
  const by = new Map(Object.entries(status.paused_by ?? {})).get(name);
  if (!paused && problems.length === 0) return null;
  const resume = opening(async () => <PauseDialog queue={await get("/queues/{name}", { name })} />);
  return (
    <Card flush>
      <ul class="findings">
        {paused && (
          <Finding icon={CirclePause} tone="warn" title={by ? `Paused by ${by}` : "Paused"} detail="No job starts until it is resumed.">
            {operator && (
              <Button kind="primary" icon={Play} onClick={resume}>
                Resume
              </Button>
            )}
          </Finding>
        )}
        {problems.map((problem) => (
          <ProblemFinding key={problem.type + problem.kind + problem.limit} problem={problem} />
        ))}
      </ul>
    </Card>
  );
}

/** Shows what holds a queue up, and who is using it. */
function QueuePage({ name }: { name: string }) {
  const admin = useCan("administer");
  const query = useQuery("/queues/{name}/shares", { name, limit: 50 });
  const status = useQuery("/status", { queue: name }, { every: 5 }).data;
  const run = useQuery("/queues/{name}", isLocal(name) ? { name } : null, { every: "never" }).data?.run;
  const fair = query.data?.fair;
  return (
    <Page
      title={run ? `Queue of the local run ${run}` : `Queue ${name}`}
      crumbs={[["Queues", href("/queues")]]}
      badges={
        <>
          {status && query.data && <State state={status.paused_queues.includes(name) ? "paused" : "active"} />}
          {fair && <State state="fair" />}
        </>
      }
      summary={fair !== undefined && describeOrder(fair)}
      actions={
        <>
          <Button href={href("/jobs", { queue: name, by: ["kind", "args"] })}>Count its jobs</Button>
          {admin && fair !== undefined && (
            <Button icon={Scale} onClick={() => openDialog(<FairDialog queue={{ name, fair }} />)}>
              {fair ? "Turn fairness off" : "Make fair"}
            </Button>
          )}
        </>
      }
    >
      {status && <Obstacles name={name} status={status} />}
      <Card flush title="Who is using it">
        <Loaded query={query}>{(usage) => <Shares usage={usage} />}</Loaded>
      </Card>
    </Page>
  );
}

export function QueuesPage() {
  const name = useRoute().query.get("name");
  return name ? <QueuePage name={name} /> : <QueueList />;
}
