import { Compass } from "lucide";
import type { FunctionComponent } from "preact";
import { AuditPage } from "../pages/audit";
import { BulkPage } from "../pages/bulk";
import { BulksPage } from "../pages/bulks";
import { DeadLettersPage } from "../pages/dead-letters";
import { ImpactPage } from "../pages/impact";
import { JobPage } from "../pages/job";
import { JobsPage } from "../pages/jobs";
import { LimitsPage } from "../pages/limits";
import { OverviewPage } from "../pages/overview";
import { PipelinesPage } from "../pages/pipelines";
import { QueuesPage } from "../pages/queue";
import { PipelinePage } from "../pages/run-grid";
import { SchedulePage } from "../pages/schedule";
import { SchedulesPage } from "../pages/schedules";
import { SignalsPage } from "../pages/signals";
import { StoragePage } from "../pages/storage";
import { TreePage } from "../pages/tree";
import { TreesPage } from "../pages/trees";
import { WorkersPage } from "../pages/workers";
import { Button } from "../ui/button";
import { Card, Empty, Page } from "../ui/layout";

const pages = new Map<string, FunctionComponent<{ id: string }>>([
  ["/", OverviewPage],
  ["/dead-letters", DeadLettersPage],
  ["/dead-letters/{id}", JobPage],
  ["/trees", TreesPage],
  ["/trees/{id}", TreePage],
  ["/jobs", JobsPage],
  ["/jobs/{id}", JobPage],
  ["/schedules", SchedulesPage],
  ["/schedules/{id}", SchedulePage],
  ["/pipelines", PipelinesPage],
  ["/pipelines/{id}", PipelinePage],
  ["/signals", SignalsPage],
  ["/impact", ImpactPage],
  ["/queues", QueuesPage],
  ["/limits", LimitsPage],
  ["/workers", WorkersPage],
  ["/bulks", BulksPage],
  ["/bulks/{id}", BulkPage],
  ["/storage", StoragePage],
  ["/audit", AuditPage],
]);

function NotFoundPage() {
  return (
    <Page title="Page not found">
      <Card flush>
        <Empty icon={Compass} title="There is no page at this address" action={<Button href="#/">Go to the overview</Button>} />
      </Card>
    </Page>
  );
}

/** Shows the page that a path names. */
export function CurrentPage({ path }: { path: string }) {
  const [, section, id] = /^(\/schedules|\/pipelines)\/([\w.:@-]+)\/?$/.exec(path) ?? /^(\/[a-z-]*)(?:\/(\d+))?\/?$/.exec(path) ?? [];
  const Component = pages.get(id ? `${section}/{id}` : (section ?? "")) ?? NotFoundPage;
  return <Component id={id ?? ""} />;
}
