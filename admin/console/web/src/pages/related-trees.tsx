import type { Schema } from "../data/api";
import { capitalize } from "../data/format";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { Notice } from "../ui/layout";
import { JobState } from "../ui/state";
import { JobLink, TreeLink } from "../ui/values";

const failures: Record<string, string> = { dead: "died", stalled: "stalled", cancelled: "was cancelled" };

function FailureJob({ of: { id, reason, undoes, retried, error } }: { of: Schema["FailureJob"] }) {
  const job = useQuery("/jobs/{id}", id ? { id, failures: 0 } : null, { every: 5 }).data;
  if (!id) return <Notice tone="bad">{`The tree ${failures[reason]}, but its failure job could not be inserted: ${error}`}</Notice>;
  return (
    <Notice tone={(undoes && !retried) || job?.place === "dead" ? "warn" : "neutral"}>
      <div class="row">
        <span>
          {`${retried ? "Before its retry, the" : "The"} tree ${failures[reason]}. Its failure job${undoes ? ", which undoes its work," : ""} is `}
          <a href={href(`/trees/${id}`)}>
            <span>{job?.kind}</span> {`#${id}`}
          </a>
        </span>
        {job && <JobState job={job} />}
      </div>
    </Notice>
  );
}

/** Links a failed tree and its failure job to each other, and a rerun to its source. It reads the tree unless that is given. */
export function RelatedTrees({ job, detail }: { job: Schema["Job"]; detail?: Schema["TreeDetail"] }) {
  const meta = (job.meta ?? {}) as Record<string, string>;
  const linked = job.place === "dead" || meta["coppice.on_failure_when"] || meta["coppice.failed_tree"];
  const read = useQuery("/trees/{id}", !detail && linked ? { id: job.id, depth: 0 } : null, { every: 10 }).data;
  const { failure, failure_job, end_states, warnings } = detail ?? read ?? {};
  const source = meta["coppice.rerun_of"];
  return (
    <>
      {failure_job && <FailureJob of={failure_job} />}
      {warnings?.map((text) => (
        <Notice key={text} tone="warn">
          <p>{`${text}.`}</p>
        </Notice>
      ))}
      {end_states
        ?.filter(({ state }) => state !== "failure_job_live")
        .map(({ state, tree, text }) => (
          <Notice key={state} tone={state === "undo_failed" ? "bad" : "neutral"}>
            <p>
              {`${capitalize(text)}. `}
              {String(tree) !== String(job.tree) && <a href={href(`/trees/${tree}`)}>Open that tree</a>}
            </p>
          </Notice>
        ))}
      {failure && (
        <Notice tone="neutral">
          <p>
            Inserted because tree <TreeLink id={failure.tree} /> {failures[failure.reason]}.
            {String(failure.job) !== String(failure.tree) && (
              <>
                {" "}
                The failure began with job <JobLink id={failure.job} />.
              </>
            )}
          </p>
        </Notice>
      )}
      {source && (
        <Notice tone="neutral">
          <p>
            A rerun of tree <a href={href(`/trees/${source}`)}>{`#${source}`}</a>.
          </p>
        </Notice>
      )}
    </>
  );
}
