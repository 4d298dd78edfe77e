import type { Answer } from "../data/api";
import { count, plural } from "../data/format";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { Card, Notice } from "../ui/layout";
import { Loaded } from "../ui/loaded";
import { Bar } from "../ui/state";
import type { DeadParams } from "./dead-selection";

type Kind = Answer<"/dead-letters/compare">["kinds"][number];

/** Never rounds some to none, or most to all. */
function percent(share: number): string {
  return share > 0 && share < 0.01 ? "<1%" : `${Math.floor(100 * share + 1e-9)}%`;
}

interface TraitProps {
  trait: Kind["traits"][number];
  of: Kind;
  params: DeadParams;
}

function TraitLink({ trait, of, params }: TraitProps) {
  const subject = trait.type === "arg" ? trait.field : `${trait.type} ${trait.value}`;
  const text = <code class="wrap">{trait.absent ? `no ${subject}` : trait.type === "arg" ? `${subject} = ${trait.value}` : subject}</code>;
  // A link that replaced a condition would select more than is counted here.
  const narrows = trait.filter && Object.keys(trait.filter).every((name) => name === "where" || !params[name]);
  const where = [params.where ?? [], trait.filter?.where ?? []].flat();
  return narrows ? <a href={href("/dead-letters", { ...params, ...trait.filter, where, kind: of.kind, tab: "entries" })}>{text}</a> : text;
}

/** Warns of args and tags that no compared completed job has. Such jobs may be unsafe to retry although their errors look like the rest. */
export function Unusual({ kinds = [], params }: { kinds?: Kind[]; params: DeadParams }) {
  const found = kinds.flatMap((of) =>
    of.traits
      .filter((trait) => trait.unusual)
      .slice(0, 2)
      .map((trait) => ({ trait, of })),
  );
  if (found.length === 0) return null;
  return (
    <Notice tone="warn">
      <strong>Some differ from the completed jobs of their kind. Check them before you retry.</strong>
      {found.map(({ trait, of }, i) => (
        <p key={i} class="wrap unusual">
          {`${percent(trait.dead_share)} of ${of.kind}: `}
          <TraitLink trait={trait} of={of} params={params} />
        </p>
      ))}
    </Notice>
  );
}

function Trait({ trait, of, params }: TraitProps) {
  return (
    <li class="stack tight">
      <TraitLink trait={trait} of={of} params={params} />
      <div class="shares small muted">
        <Bar total={of.dead} parts={[{ name: "dead", count: trait.dead, tone: "bad" }]} />
        <span>{`${percent(trait.dead_share)} of the dead`}</span>
        {of.completed > 0 && (
          <>
            <Bar total={of.completed} parts={[{ name: "completed", count: trait.completed, tone: "good" }]} />
            <span>{`${percent(trait.completed_share)} of the completed`}</span>
          </>
        )}
      </div>
      {Boolean(trait.usual?.length) && (
        <span class="muted small wrap">{`Completed jobs have ${trait.usual?.map(({ value, completed }) => `${value} (${count(completed)})`).join(", ")}.`}</span>
      )}
    </li>
  );
}

/** What distinguishes the matching dead letters from the completed jobs of their kinds. */
export function InCommon({ params }: { params: DeadParams }) {
  const query = useQuery("/dead-letters/compare", params, { every: "never" });
  return (
    <Card title="What they have in common">
      <Loaded query={query} lines={3}>
        {({ kinds, sampled, hidden, more_kinds }) => (
          <>
            {kinds.map((of) => (
              <div key={of.kind} class="stack options">
                <p class="small wrap">
                  <strong>{of.kind}</strong>{" "}
                  <span class="muted">
                    {`${count(of.dead)} dead, ${of.completed > 0 ? `compared with ${count(of.completed)} completed` : "and none completed to compare with"}.`}
                    {Boolean(of.encrypted) && " Encrypted args are left out."}
                    {of.traits.length === 0 && " Nothing sets them apart."}
                  </span>
                </p>
                {of.traits.length > 0 && (
                  <ul class="traits">
                    {of.traits.map((trait, i) => (
                      <Trait key={i} trait={trait} of={of} params={params} />
                    ))}
                  </ul>
                )}
              </div>
            ))}
            {[
              kinds.length === 0 && "There is nothing to compare.",
              sampled && "These figures are from a sample.",
              hidden > 0 && `Not compared: ${plural(hidden, "dead letter")} in hidden queues.`,
              more_kinds > 0 && "Filter by kind to compare the rarer kinds.",
            ].map(
              (note) =>
                note && (
                  <p key={note} class="muted small">
                    {note}
                  </p>
                ),
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
