import { Pencil, Plus, Search, Trash2, Users } from "lucide";
import { send, type Body, type Schema } from "../data/api";
import { useQuery } from "../data/query";
import { href, navigate, useRoute } from "../data/route";
import { useRows } from "../data/rows";
import { useCan } from "../data/session";
import { ActionDialog } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Choice, Field, useForm } from "../ui/form";
import { Card, Empty, Page } from "../ui/layout";
import { List, Loaded } from "../ui/loaded";
import { State } from "../ui/state";
import { Table, type Column } from "../ui/table";
import { Count, JobLink } from "../ui/values";

type Origin = Schema["Origin"];
type Impact = Body<"/origins/{origin}">["impact"];

/** The API counts the jobs of a subject and origin up to this number. */
const maxCount = 100;

const impacts: [Impact, string, string][] = [
  ["none", "None", "The subject does not notice."],
  ["degraded", "Degraded", "The subject works, but something is missing or out of date."],
  ["blocking", "Blocking", "The subject cannot proceed."],
];

function OriginDialog({ mapped }: { mapped?: Origin }) {
  const [{ origin, impact }, bind] = useForm({ origin: mapped?.origin ?? "", impact: (mapped?.impact ?? "degraded") as Impact });
  const run = async (reason?: string) => {
    await send("post", "/origins/{origin}", { impact, reason }, { params: { origin } });
    return { message: `Saved origin ${origin}.` };
  };
  return (
    <ActionDialog title={mapped ? `Origin ${mapped.origin}` : "Map an origin"} confirm="Save" run={run}>
      {!mapped && <Field label="Origin" hint="The origin that jobs are inserted with." required autofocus {...bind("origin")} />}
      <Choice label="Impact" options={impacts} {...bind("impact")} />
      <p class="muted">A program that maps this origin sets it back when it next starts.</p>
    </ActionDialog>
  );
}

function RemoveDialog({ origin }: { origin: string }) {
  const run = async (reason?: string) => {
    await send("post", "/origins/{origin}/delete", { reason }, { params: { origin } });
    return { message: `Removed origin ${origin}.` };
  };
  return (
    <ActionDialog danger title={`Remove origin ${origin}`} confirm="Remove" run={run}>
      <p>Its jobs then count as degraded.</p>
    </ActionDialog>
  );
}

const columns: Column<Origin>[] = [
  { name: "Origin", kind: "main", cell: (o) => <strong class="wrap">{o.origin || "–"}</strong> },
  { name: "Impact", cell: (o) => <State state={o.impact} /> },
];

const actions: Column<Origin> = {
  name: "Actions",
  kind: "actions",
  cell: (o) => (
    <div class="row">
      <Button kind="quiet" icon={Pencil} label={`Edit ${o.origin}`} onClick={() => openDialog(<OriginDialog mapped={o} />)} />
      <Button kind="quiet" icon={Trash2} label={`Remove ${o.origin}`} onClick={() => openDialog(<RemoveDialog origin={o.origin} />)} />
    </div>
  ),
};

function SubjectImpact({ subject }: { subject: string }) {
  const query = useQuery("/subjects/{subject}", { subject });
  const deadLetters = href("/dead-letters", { tab: "entries", subject });
  const counts: Column<Schema["OriginCount"]>[] = [
    ...columns,
    { name: "Live", kind: "number", cell: (o) => <Count n={o.live} atLeast={o.live >= maxCount} /> },
    { name: "Dead", kind: "number", cell: (o) => <Count n={o.dead} atLeast={o.dead >= maxCount} href={deadLetters} /> },
    { name: "Example", cell: (o) => <JobLink id={o.job} /> },
  ];
  return (
    <Card flush title={subject} actions={query.data && <State state={query.data.impact} />}>
      <Loaded query={query} lines={2}>
        {({ origins }) =>
          origins.length === 0 ? (
            <Empty icon={Users} title="No live or dead jobs have this subject" />
          ) : (
            <Table name="Jobs by origin" columns={counts} rows={origins} keyOf={(o) => o.origin} />
          )
        }
      </Loaded>
    </Card>
  );
}

function SubjectForm({ subject }: { subject: string }) {
  const [form, bind] = useForm({ subject });
  const submit = (event: Event) => {
    event.preventDefault();
    navigate(href("/impact", { subject: form.subject.trim() }));
  };
  return (
    <Card>
      <form class="stack" onSubmit={submit}>
        <Field label="Subject" placeholder="user:42" {...bind("subject")} />
        <div class="row">
          <Button submit icon={Search}>
            Look up
          </Button>
        </div>
      </form>
    </Card>
  );
}

export function ImpactPage() {
  const operator = useCan("operate");
  const subject = useRoute().query.get("subject") ?? "";
  const list = useRows(
    "/origins",
    {},
    (answer) => answer.origins,
    (o) => o.origin,
  );
  return (
    <Page
      title="Impact"
      summary="How unfinished jobs affect their subjects, such as users or orders."
      actions={
        operator && (
          <Button kind="primary" icon={Plus} onClick={() => openDialog(<OriginDialog />)}>
            Map an origin
          </Button>
        )
      }
    >
      <SubjectForm key={subject} subject={subject} />
      {subject && <SubjectImpact subject={subject} />}
      <Card flush title="Origins">
        <List
          name="Origins"
          list={list}
          columns={operator ? [...columns, actions] : columns}
          empty={
            <Empty icon={Users} title="No origins are mapped">
              Jobs of an origin that is not mapped count as degraded.
            </Empty>
          }
        />
      </Card>
    </Page>
  );
}
