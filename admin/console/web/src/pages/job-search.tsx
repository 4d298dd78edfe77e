import { CircleX, ListChecks, Repeat, SearchX } from "lucide";
import { useState } from "preact/hooks";
import { address, get, type Answer } from "../data/api";
import { containing, oneOf, splitCondition } from "../data/conditions";
import { plural, sum } from "../data/format";
import { useQuery } from "../data/query";
import { href, hrefWith } from "../data/route";
import { jobName } from "../data/runs";
import { cursorOf, useScan } from "../data/scan";
import { withChosen } from "../search/columns";
import { FilterWarnings, ScanProgress, Unevaluated } from "../search/coverage";
import { SearchBar } from "../search/search-bar";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Card, Empty, Notice } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { Table } from "../ui/table";
import { jobChips, jobColumns, jobFilter, liveStates, stateMenu } from "./job-list";
import { AllMatching } from "./live-selection";
import { RerunAllDialog } from "./rerun-all";

type Part = Answer<"/jobs/search">;

const pageSize = 50;

export function searchFilter(query: URLSearchParams) {
  return { ...jobFilter(query), args: query.getAll("args") };
}

/** Links to the job with an id, if there is one. */
function ByID({ id }: { id: string }) {
  const job = useQuery("/jobs/{id}", { id, failures: 0 }, { every: "never" }).data;
  return (
    job && (
      <Notice tone="info">
        <p>
          <a href={href(`/jobs/${id}`)}>
            <span>{jobName(job)}</span> {`#${id}`}
          </a>{" "}
          has this id. The jobs below have it in their args.
        </p>
      </Notice>
    )
  );
}

/** The actions for all matches of a search. */
export function SearchActions({ query }: { query: URLSearchParams }) {
  const { kind, queue, state, tag, args, where: given } = searchFilter(query);
  // No action takes the parameter args. The closest condition may match other jobs, so the reader sees its list before acting.
  if (args.length > 0) {
    const converted = args.map((term) => (splitCondition(term)?.operator === "=" ? `args.${term}` : containing("args", term)));
    return (
      <Button icon={ListChecks} href={hrefWith({ args: null, where: [...given, ...converted] })}>
        Select for an action
      </Button>
    );
  }
  const where = [
    ...oneOf("kind", kind),
    ...oneOf("queue", queue),
    ...oneOf("state", state),
    ...tag.flatMap((name) => oneOf("tags", [name])),
    ...given,
  ];
  return (
    where.length > 0 && (
      <>
        <AllMatching of="jobs" filter={{ where }} text="Change the live ones" />
        <Button icon={CircleX} href={href("/dead-letters", { tab: "entries", where, show: query.getAll("show") })}>
          Review the dead ones
        </Button>
        <Button icon={Repeat} onClick={() => openDialog(<RerunAllDialog where={where} />)}>
          Rerun their trees
        </Button>
      </>
    )
  );
}

function Matches({ params }: { params: ReturnType<typeof searchFilter> & { show: string[] } }) {
  const [wanted, setWanted] = useState(pageSize);
  const jobsOf = (parts: Part[] = []) => parts.flatMap((part) => part.jobs);
  const read = (earlier: Part[], signal: AbortSignal) => {
    const where = earlier[0]?.where ?? params.where; // the first answer has made relative times absolute
    return get("/jobs/search", { ...params, where, limit: wanted - jobsOf(earlier).length, cursor: cursorOf(earlier.at(-1)) }, signal);
  };
  const scan = useScan(address("/jobs/search", params), read, (parts) => jobsOf(parts).length >= wanted);
  const jobs = jobsOf(scan.data);
  const complete = scan.state === "complete";
  const unevaluated = sum(scan.data?.map((part) => part.unevaluated ?? 0) ?? []);
  return (
    <>
      <ScanProgress scan={scan} />
      <FilterWarnings of={scan.data?.[0]} />
      {unevaluated > 0 && <Unevaluated of={{ unevaluated, unevaluated_at_least: !complete }} />}
      <Card flush>
        <Loaded query={scan}>
          {() =>
            jobs.length === 0 ? (
              <Empty icon={SearchX} title={complete ? "No job matches" : "No match among the jobs searched so far"} />
            ) : (
              <>
                <Table name="Jobs" columns={withChosen(jobColumns, jobs)} rows={jobs} keyOf={(job) => String(job.id)} />
                <div class="card-footer row">
                  <span class="muted">
                    {plural(jobs.length, "match", "matches") +
                      (complete ? " in all." : " so far. Actions and exports take all that match.")}
                  </span>
                  {scan.state === "full" && (
                    <Button kind="quiet" onClick={() => setWanted(jobs.length + 2 * pageSize)}>
                      Show more
                    </Button>
                  )}
                </div>
              </>
            )
          }
        </Loaded>
      </Card>
    </>
  );
}

/** Searches live, dead and finished jobs. */
export function JobSearch({ query }: { query: URLSearchParams }) {
  const filter = searchFilter(query);
  const params = { ...filter, show: query.getAll("show") };
  const id = /^(?:args~")?#?(\d+)"?$/.exec(filter.args[0] ?? filter.where.at(-1) ?? "")?.[1];
  return (
    <>
      <SearchBar
        source={{ noun: "job", counts: "/jobs/search/counts", filter, similar: filter, textField: "args" }}
        menus={[stateMenu("Any state", [...liveStates, "dead", "completed", "cancelled"])]}
        chips={{ ...jobChips, args: "Args" }}
      />
      {id && <ByID id={id} />}
      <Matches key={JSON.stringify(params)} params={params} />
    </>
  );
}
