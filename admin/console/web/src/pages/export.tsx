import { Download } from "lucide";
import { useLayoutEffect } from "preact/hooks";
import { download } from "../data/api";
import { describeFilter } from "../data/conditions";
import { Store, useStore } from "../data/store";
import { ActionDialog } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Choice, useForm } from "../ui/form";
import { Scope, type DeadSelection } from "./dead-selection";
import { formats } from "./results";

/** The rows that are ticked in the page's list. The button above the list exports those, if there are any. */
const ticked = new Store<{ letters?: DeadSelection; jobs?: string[] }>({});

/** Tells the export which rows are ticked, for as long as their list is shown. keys must change with them. */
export function useTickedForExport(keys: ReadonlySet<string>, letters?: () => DeadSelection) {
  const chosen = [...keys];
  useLayoutEffect(() => {
    if (chosen.length > 0) ticked.set(letters ? { letters: letters() } : { jobs: chosen });
    return () => ticked.set({});
    // eslint-disable-next-line react-hooks/exhaustive-deps -- the keys determine the selection
  }, [chosen.join()]);
}

function ExportDialog({ selection, dismissed }: { selection: DeadSelection; dismissed?: boolean }) {
  const [{ format }, bind] = useForm({ format: "jsonl" });
  const run = async () => {
    await download("/dead-letters/export", { ...selection.params, format, dismissed });
    return {};
  };
  return (
    <ActionDialog noReason title="Export dead letters" confirm="Download" run={run}>
      <Scope selection={selection} />
      <p>One row for each, with its args, attempts and logs.</p>
      <Choice label="Format" options={formats} {...bind("format")} />
    </ActionDialog>
  );
}

export function ExportButton({ select, dismissed }: { select: () => DeadSelection; dismissed?: boolean }) {
  const { letters } = useStore(ticked);
  return (
    <Button icon={Download} onClick={() => openDialog(<ExportDialog selection={letters ?? select()} dismissed={dismissed} />)}>
      {letters ? "Export the selection" : "Export"}
    </Button>
  );
}

interface JobsProps {
  search: Record<string, string[]>;
  show: string[];
}

function ExportJobsDialog({ search, show }: JobsProps) {
  const [{ format }, bind] = useForm({ format: "jsonl" });
  const run = async () => {
    await download("/jobs/search/export", { ...search, show, format });
    return {};
  };
  return (
    <ActionDialog noReason title="Export jobs" confirm="Download" run={run}>
      <p class="muted wrap">{["All matching jobs", ...describeFilter(search)].join(" · ")}</p>
      <p>
        One row for each match, with its args, result and error, and the columns that you added. Jobs that cannot be evaluated are left
        out.
      </p>
      <Choice label="Format" options={formats} {...bind("format")} />
    </ActionDialog>
  );
}

export function ExportJobsButton({ search, show }: JobsProps) {
  const { jobs } = useStore(ticked);
  const selected = jobs ? { where: [`id=[${jobs.join(",")}]`] } : search;
  return (
    <Button icon={Download} onClick={() => openDialog(<ExportJobsDialog search={selected} show={show} />)}>
      {jobs ? "Export the selection" : "Export"}
    </Button>
  );
}
