import { List as ListIcon, Plus } from "lucide";
import type { Schema } from "../data/api";
import { hrefWith, useRoute } from "../data/route";
import { useRows } from "../data/rows";
import { useCan } from "../data/session";
import { withChosen } from "../search/columns";
import { Unevaluated } from "../search/coverage";
import { SearchBar } from "../search/search-bar";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Card, Empty, Page, Tabs } from "../ui/layout";
import { List } from "../ui/loaded";
import { useSelection } from "../ui/table";
import { ExportJobsButton, useTickedForExport } from "./export";
import { InsertDialog } from "./insert-dialog";
import { jobChips, jobColumns, jobFilter, liveStates, stateMenu } from "./job-list";
import { JobSearch, SearchActions, searchFilter } from "./job-search";
import { AllMatching, LiveSelectionBar } from "./live-selection";

function liveFilter(query: URLSearchParams) {
  const filter = jobFilter(query);
  return { ...filter, state: filter.state.filter((state) => state !== "held"), held: filter.state.includes("held") };
}

/** Returns the search that finds the listed live jobs. It cannot tell which are held. */
function liveSearch(query: URLSearchParams) {
  const { state } = liveFilter(query);
  return { ...jobFilter(query), state: state.length > 0 ? state : liveStates };
}

function LiveJobs({ query }: { query: URLSearchParams }) {
  const operator = useCan("operate");
  const list = useRows(
    "/jobs",
    { ...liveFilter(query), show: query.getAll("show") },
    (answer) => answer.jobs,
    (job) => String(job.id),
    true,
  );
  const selection = useSelection(list);
  useTickedForExport(selection.keys);
  const search = <Button href={hrefWith({ tab: "search", state: null })}>Search dead and finished jobs too</Button>;
  return (
    <>
      <SearchBar
        source={{ noun: "job", counts: "/jobs/counts", filter: liveFilter(query), similar: liveSearch(query), textField: "args" }}
        menus={[stateMenu("Any live state", [...liveStates, "held"])]}
        chips={jobChips}
      />
      <Unevaluated of={list.data} />
      <Card flush>
        <List<Schema["LiveJob"]>
          name="Jobs"
          list={list}
          columns={withChosen(jobColumns, list.rows)}
          selection={operator ? selection : undefined}
          empty={<Empty icon={ListIcon} title="No live job matches" action={search} />}
        />
        <LiveSelectionBar of="jobs" selection={selection} />
      </Card>
    </>
  );
}

export function JobsPage() {
  const { query } = useRoute();
  const operator = useCan("operate");
  const producer = useCan("insert");
  const search = query.get("tab") === "search";
  const actions = (
    <>
      {!liveFilter(query).held && (
        <ExportJobsButton search={search ? searchFilter(query) : liveSearch(query)} show={query.getAll("show")} />
      )}
      {operator && (search ? <SearchActions query={query} /> : <AllMatching of="jobs" filter={liveFilter(query)} />)}
      {producer && !search && (
        <Button kind="primary" icon={Plus} onClick={() => openDialog(<InsertDialog />)}>
          Insert a job
        </Button>
      )}
    </>
  );
  const tabs = [
    { text: "Live", href: hrefWith({ tab: null, state: null, args: null }), current: !search },
    { text: "Search all", href: hrefWith({ tab: "search", state: null }), current: search },
  ];
  return (
    <Page title="Jobs" summary={search ? "Live, dead and finished jobs." : "Jobs that are queued or running."} actions={actions}>
      <Tabs name="Views" tabs={tabs} />
      {search ? <JobSearch query={query} /> : <LiveJobs query={query} />}
    </Page>
  );
}
