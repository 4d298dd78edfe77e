import { diffLines } from "diff";
import { Copy } from "lucide";
import { oneOf } from "../data/conditions";
import { count, relative, timestamp } from "../data/format";
import { pretty } from "../data/json";
import { href } from "../data/route";
import { jobName } from "../data/runs";
import { Store, timeZone, useStore } from "../data/store";
import { Button } from "./button";
import { toast } from "./toast";

const ticks = new Store(0);
setInterval(() => ticks.set(ticks.value + 1), 10_000);

/** A time, relative to now unless exact is set. The other form is in its tooltip. The zone is by default the reader's. */
export function Time({ at, exact, zone }: { at?: string | null; exact?: boolean; zone?: string }) {
  useStore(ticks);
  useStore(timeZone);
  if (!at) return <span class="muted">–</span>;
  const [full, short] = [timestamp(at, zone), relative(at, Date.now())];
  return (
    <time dateTime={at} title={exact ? short : full}>
      {exact ? full : short}
    </time>
  );
}

/** A count in a table. Zero recedes, and anything else can link to what it counts. */
export function Count({ n, href, atLeast }: { n: number; href?: string; atLeast?: boolean }) {
  if (n === 0) return <span class="muted">0</span>;
  return href ? <a href={href}>{count(n, atLeast)}</a> : <span>{count(n, atLeast)}</span>;
}

export function JobLink({ id }: { id: number }) {
  return <a href={href(`/jobs/${id}`)}>{`#${id}`}</a>;
}

export function TreeLink({ id }: { id: number }) {
  return <a href={href(`/trees/${id}`)}>{`#${id}`}</a>;
}

/** A version of the application, which links to the jobs that it ran. */
export function VersionLink({ version }: { version: string }) {
  return (
    <a class="wrap" title="Find the jobs of this version" href={href("/jobs", { tab: "search", where: oneOf("version", [version]) })}>
      {version}
    </a>
  );
}

export function Tags({ tags }: { tags: string[] }) {
  return (
    <span class="row">
      {tags.map((tag) => (
        <span key={tag} class="tag">
          {tag}
        </span>
      ))}
    </span>
  );
}

const maxNames = 20;

/** A line of a plan that names the first of some things. It is left out if there are none. */
export function Names({ label, names = [], total = names.length }: { label: string; names?: string[]; total?: number }) {
  const shown = names.slice(0, maxNames);
  return (
    shown.length > 0 && (
      <p class="row">
        <span class="muted small">{label}</span>
        {shown.map((name, i) => (
          <span key={i} class="tag">
            {name}
          </span>
        ))}
        {total > shown.length && <span class="muted small">{`and ${count(total - shown.length)} more`}</span>}
      </p>
    )
  );
}

/** Preformatted text. It can be focused, so that the keyboard can scroll it. */
export function Code({ text }: { text: string }) {
  return (
    <pre class="code" tabIndex={0}>
      {text}
    </pre>
  );
}

export function CopyButton({ name, text }: { name: string; text: string }) {
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(text);
      toast(`Copied ${name}.`);
    } catch {
      toast("The browser did not allow access to the clipboard.", "bad");
    }
  };
  return <Button kind="quiet" icon={Copy} label={`Copy ${name}`} onClick={() => void copy()} />;
}

/** The lines that differ between two JSON values. */
export function Diff({ before, after }: { before: unknown; after: unknown }) {
  const [old, changed] = [pretty(before) + "\n", pretty(after) + "\n"];
  // Comparing large, unrelated values takes too long; they are shown as one replacement.
  const changes = diffLines(old, changed, { maxEditLength: 500 }) ?? [
    { value: old, added: false, removed: true },
    { value: changed, added: true, removed: false },
  ];
  return (
    <pre class="code diff" tabIndex={0}>
      {changes.map(({ value, added, removed }, i) => {
        const text = value.trimEnd().replace(/^/gm, added ? "+ " : removed ? "- " : "  ");
        return added ? <ins key={i}>{text}</ins> : removed ? <del key={i}>{text}</del> : <span key={i}>{text}</span>;
      })}
    </pre>
  );
}

/** A job's name and id in a list, and the run of which it is a step or a row. */
export function JobTitle({ job }: { job: Parameters<typeof jobName>[0] }) {
  const name = jobName(job);
  return (
    <>
      <span>{name}</span> {`#${job.id}`}
      {job.run && job.run !== name && <span class="muted">{` · ${job.run}`}</span>}
    </>
  );
}
