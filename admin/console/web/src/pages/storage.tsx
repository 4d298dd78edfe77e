import { Pencil } from "lucide";
import { send, type Answer, type Schema } from "../data/api";
import { bytes, capitalize, count, duration, label, retention, sum } from "../data/format";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { useCan } from "../data/session";
import { usePreview } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Field, useForm } from "../ui/form";
import { Card, Facts, Notice, Page } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { ChangeDialog, Warnings, type PlanParts } from "../ui/plan";
import { Table, type Column } from "../ui/table";
import { Count, TreeLink } from "../ui/values";
import { undoOfRetention } from "./retention";

type Data = Schema["StoredData"];
type Held = Schema["HeldData"] & { of: Data };
type Retention = Schema["ReaperRetentionDetail"];

const titles: Record<string, string> = { jobs: "Live jobs", audit: "Audit log", dismissed: "Dismissed jobs", passes: "Reaper passes" };

const title = (data: Data) => titles[data.name] ?? label(data.name);

/** A count of expired rows, which may be a lower bound or an estimate. */
function Expired({ n, of }: { n: number; of: Data }) {
  return of.estimated && n > 0 ? <span>{`about ${count(n)}`}</span> : <Count n={n} atLeast={of.at_least} />;
}

const dataColumns: Column<Data>[] = [
  {
    name: "Data",
    cell: (d) => (
      <strong class="nowrap" title={d.tables.join(", ")}>
        {title(d)}
      </strong>
    ),
  },
  { name: "Kept", kind: "main", cell: (d) => <span class="wrap">{capitalize(d.bound)}</span> },
  { name: "Size", kind: "number", cell: (d) => (d.tables.length > 0 ? bytes(d.bytes) : "–") },
  { name: "Rows (estimate)", kind: "number", cell: (d) => (d.tables.length > 0 ? <Count n={d.rows} /> : "–") },
  {
    name: "Overdue",
    kind: "number",
    cell: (d) => (
      <>
        <Expired n={d.overdue} of={d} />
        {d.overdue > 0 && <span class="muted">{` for ${duration(d.overdue_seconds)}`}</span>}
      </>
    ),
  },
  { name: "Held back", kind: "number", cell: (d) => <Expired n={sum(d.held.map((h) => h.rows))} of={d} /> },
];

const heldColumns: Column<Held>[] = [
  { name: "Data", cell: (h) => <strong class="nowrap">{title(h.of)}</strong> },
  {
    name: "Why",
    kind: "main",
    cell: (h) => (
      <div class="row">
        <span class="wrap">{capitalize(h.text)}</span>
        {h.trees?.map((id) => (
          <TreeLink key={id} id={id} />
        ))}
      </div>
    ),
  },
  { name: "Size", kind: "number", cell: (h) => (h.bytes ? `about ${bytes(h.bytes)}` : "–") },
  { name: "Rows", kind: "number", cell: (h) => <Expired n={h.rows} of={h.of} /> },
];

function keptFor({ retention_seconds: seconds }: Retention): string {
  return seconds ? retention(seconds) : "forever";
}

function partsOf(plan: Answer<"/reaper/retention", "post">, before: Retention[]): PlanParts {
  const changed = plan.retentions.filter((r) => before.some((old) => old.name === r.name && keptFor(old) !== keptFor(r)));
  const shortened = plan.shortened ?? [];
  return {
    work:
      changed.length > 0 ? (
        <Facts of={Object.fromEntries(changed.map((r) => [capitalize(r.description), keptFor(r)]))} />
      ) : (
        <p>Every retention stays as long as it is.</p>
      ),
    findings: <Warnings of={[shortened.length > 0 && `Reapers will permanently delete ${shortened.join(", and ")}.`]} />,
    undo: undoOfRetention(shortened.length > 0),
  };
}

function RetentionDialog({ retentions }: { retentions: Retention[] }) {
  const [form, bind] = useForm(Object.fromEntries(retentions.map((r) => [`keep_${r.name}`, ""])));
  const changes = Object.fromEntries(Object.entries(form).filter(([, text]) => text.trim()));
  const changed = Object.keys(changes).length > 0;
  const preview = usePreview(changes, async (signal) =>
    changed ? send("post", "/reaper/retention", { ...changes, dry_run: true }, { signal }) : null,
  );
  const plan = preview.error ? undefined : preview.data;
  const shortened = plan?.shortened ?? [];
  const expired = plan?.retentions.flatMap((r) => r.expired ?? []) ?? [];
  const purged = sum(expired.map((loss) => loss.rows));
  const bound = expired.some((loss) => loss.at_least) ? "at least " : expired.some((loss) => loss.estimated) ? "about " : "";
  const run = async (reason?: string) => {
    await send("post", "/reaper/retention", { ...changes, confirm: shortened.length > 0, reason });
    return { message: "Saved the retention." };
  };
  return (
    <ChangeDialog
      title="Change retention"
      confirm={purged > 0 ? `Save and purge ${bound}${count(purged)}` : "Save"}
      danger={shortened.length > 0}
      disabled={!changed || !preview.current}
      run={run}
      preview={preview}
      parts={plan && partsOf(plan, retentions)}
    >
      <p>Give a duration such as 90d, or forever. An empty field keeps its value.</p>
      {retentions.map((r) => (
        <Field
          key={r.name}
          label={capitalize(r.description)}
          placeholder={keptFor(r)}
          hint={r.note && `Not set: ${r.note}.`}
          {...bind(`keep_${r.name}`)}
        />
      ))}
    </ChangeDialog>
  );
}

/** Data that has been overdue for longer than this many seconds gets a warning, as in the alert rule. */
const tolerance = 3600;

function Report({ storage }: { storage: Schema["Storage"] }) {
  const held = storage.data.flatMap((of) => of.held.map((h) => ({ ...h, of })));
  const late = storage.data.filter((d) => d.overdue_seconds > tolerance).map((d) => title(d).toLowerCase());
  return (
    <>
      {late.length > 0 && (
        <Notice tone="warn">
          <p>
            {`Expired data has not been purged: ${late.join(", ")}. Check that a reaper is running, or catch up with `}
            <code>coppice reaper run --drain</code>.
          </p>
        </Notice>
      )}
      <Card flush title={`${bytes(storage.bytes)} in all`} actions={<a href={href("/queues")}>Retention of queues</a>}>
        <Table name="Stored data" columns={dataColumns} rows={storage.data} keyOf={(d) => d.name} />
      </Card>
      {held.length > 0 && (
        <Card flush title="Expired, but held back">
          <Table name="Held back" columns={heldColumns} rows={held} keyOf={(h) => `${h.of.name} ${h.reason}`} />
        </Card>
      )}
    </>
  );
}

export function StoragePage() {
  const admin = useCan("administer");
  const storage = useQuery("/reaper/storage", {}, { every: 30, poll: true });
  const retentions = useQuery("/reaper/retention", admin ? {} : null, { every: 30 }).data?.retentions;
  return (
    <Page
      title="Storage"
      summary="What takes the space in the database, and how long it stays."
      actions={
        retentions && (
          <Button icon={Pencil} onClick={() => openDialog(<RetentionDialog retentions={retentions} />)}>
            Change retention
          </Button>
        )
      }
    >
      <Loaded query={storage}>{(data) => <Report storage={data} />}</Loaded>
    </Page>
  );
}
