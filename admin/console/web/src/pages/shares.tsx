import { Layers } from "lucide";
import { send, type Schema } from "../data/api";
import { count, duration, plural } from "../data/format";
import { href } from "../data/route";
import { ActionDialog } from "../ui/action";
import { Empty } from "../ui/layout";
import { Bar, stateParts } from "../ui/state";
import { Table, type Column } from "../ui/table";
import { Count } from "../ui/values";

type Share = Schema["Share"];

export function describeOrder(fair: boolean): string {
  return fair ? "Slots are divided among tenants, trees and bulk retries." : "The oldest jobs start first.";
}

export function FairDialog({ queue: { name, fair } }: { queue: Pick<Schema["Queue"], "name" | "fair"> }) {
  const run = async (reason?: string) => {
    await send("post", "/queues/{name}/fair", { fair: !fair, reason }, { params: { name } });
    return { message: `Queue ${name} is ${fair ? "no longer" : "now"} fair.` };
  };
  return (
    <ActionDialog title={`Fairness of ${name}`} confirm={fair ? "Turn off" : "Turn on"} run={run}>
      <p>
        {fair
          ? "The oldest jobs of each priority will start first, so one backlog can delay all other work."
          : "Within each priority, slots will be divided among tenants, trees and bulk retries. One that is alone gets every slot."}
      </p>
      <p class="muted">{`Running jobs continue. This ${fair ? "drops" : "builds"} an index, which waits for older transactions.`}</p>
    </ActionDialog>
  );
}

function ShareName({ share }: { share: Share }) {
  if (share.bulk_id) return <a href={href(`/bulks/${share.bulk_id}`)}>{`Bulk retry #${share.bulk_id}`}</a>;
  if (share.root_id) return <a href={href(`/trees/${share.root_id}`)}>{`Tree #${share.root_id}`}</a>;
  return share.type === "key" ? <strong class="wrap">{share.key}</strong> : <span>Standalone jobs</span>;
}

const columns = (running: number): Column<Share>[] => [
  {
    name: "Share",
    kind: "main",
    cell: (s) => (
      <>
        <ShareName share={s} />
        <div class="muted small wrap">{s.kind}</div>
      </>
    ),
  },
  { name: "Part of the running jobs", cell: (s) => <Bar parts={stateParts({ running: s.running })} total={running} /> },
  { name: "Running", kind: "number", cell: (s) => <Count n={s.running} /> },
  { name: "Ready", kind: "number", cell: (s) => (s.at_least ? count(s.ready, true) : <Count n={s.ready} />) },
  { name: "Oldest ready", kind: "number", cell: (s) => (s.ready > 0 ? duration(s.oldest_ready_seconds) : "–") },
];

export function Shares({ usage: { shares, running, total, at_least } }: { usage: Schema["QueueShares"] }) {
  if (shares.length === 0) return <Empty icon={Layers} title="No running or ready jobs" />;
  const notes = [
    (at_least || total > shares.length) && `Showing ${count(shares.length)} of ${at_least ? "at least " : ""}${plural(total, "share")}.`,
    shares.some((s) => s.at_least) && "A large backlog is counted only in part (+).",
  ].filter(Boolean);
  return (
    <>
      <Table name="Shares" columns={columns(running)} rows={shares} keyOf={(s) => [s.type, s.key, s.root_id, s.bulk_id].join()} />
      {notes.length > 0 && <p class="card-footer muted">{notes.join(" ")}</p>}
    </>
  );
}
