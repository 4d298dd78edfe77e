import { useState } from "preact/hooks";
import { send, type Schema } from "../data/api";
import { parseList, parseNumber } from "../data/format";
import { encryptionKey, parseField, pretty } from "../data/json";
import { href } from "../data/route";
import { isStopped } from "../data/stops";
import { ActionDialog, usePreview, type Outcome } from "../ui/action";
import { Field, useForm } from "../ui/form";
import { Notice } from "../ui/layout";
import { Findings, Stops, useAllow } from "../ui/plan";

/** A form for a new job, filled in from another job if one is given. */
export function InsertDialog({ from }: { from?: Schema["Job"] }) {
  const hidden = from?.args === "(hidden)";
  const [form, bind] = useForm({
    kind: from?.kind ?? "",
    queue: from?.queue ?? "",
    args: hidden ? "" : pretty(from ? from.args : {}),
    tags: from?.tags.join(", ") ?? "",
    priority: String(from?.priority ?? ""),
    attempts: String(from?.max_attempts ?? ""),
    group: from?.group ?? "",
    limit: from?.limit ?? "",
    share: from?.share ?? "",
    subject: from?.subject ?? "",
    origin: from?.origin ?? "",
    delay: "",
    dedup: "",
  });
  // Sending the form again after a lost answer must not insert a second job.
  const [key] = useState(() => crypto.getRandomValues(new Uint32Array(4)).join("-"));
  const job = () => {
    const optional = (text: string) => text.trim() || undefined;
    return {
      kind: form.kind.trim(),
      queue: optional(form.queue),
      args: parseField("Args", form.args),
      tags: parseList(form.tags),
      share: optional(form.share),
      subject: optional(form.subject),
      origin: optional(form.origin),
      priority: parseNumber("Priority", form.priority),
      max_attempts: parseNumber("Maximum attempts", form.attempts),
      group: optional(form.group),
      limit: optional(form.limit),
      delay: optional(form.delay),
      dedup_key: optional(form.dedup),
    };
  };
  const { allow, allowed } = useAllow();
  const params = { allow: allow?.join(",") };
  // Only the run of a pipeline file can have findings.
  const isRun = form.kind.trim().startsWith("pipeline:");
  const preview = usePreview(isRun && [form, allow], async (signal) =>
    isRun ? send("post", "/jobs", job(), { params: { ...params, dry_run: true }, signal }) : null,
  );
  const findings = preview.data?.findings;
  const run = async (): Promise<Outcome> => {
    const { id, duplicate } = await send("post", "/jobs", job(), { params, headers: { "Idempotency-Key": key } });
    const next = href(`/jobs/${id}`);
    return duplicate
      ? { next, tone: "warn", message: `Nothing was inserted: job #${id} has that dedup key.` }
      : { next, message: `Inserted job #${id}.` };
  };
  return (
    <ActionDialog
      wide
      noReason
      title={from ? `Duplicate job #${from.id}` : "Insert a job"}
      confirm="Insert"
      disabled={isStopped(findings)}
      run={run}
    >
      {from && <Notice tone="info">The copy has only the settings below, and no parent or children.</Notice>}
      {encryptionKey(from?.args) && (
        <Notice tone="info">The args are encrypted. They can be copied only to a job of the same kind.</Notice>
      )}
      {hidden && <Notice tone="warn">The args of this queue are hidden, so they were not copied.</Notice>}
      <div class="fields">
        <Field label="Kind" required autofocus {...bind("kind")} />
        <Field label="Queue" placeholder="default" {...bind("queue")} />
      </div>
      <Field label="Args" rows={8} {...bind("args")} />
      <div class="fields">
        <Field label="Delay" placeholder="None, or 10m" {...bind("delay")} />
        <Field label="Priority" placeholder="0" {...bind("priority")} />
        <Field label="Maximum attempts" placeholder="Default" {...bind("attempts")} name="max_attempts" />
        <Field label="Tags" placeholder="Comma-separated" {...bind("tags")} />
        <Field label="Dedup key" {...bind("dedup")} name="dedup_key" />
        <Field label="Group" {...bind("group")} />
        <Field label="Limit key" {...bind("limit")} />
        <Field label="Share" {...bind("share")} />
        <Field label="Subject" {...bind("subject")} />
        <Field label="Origin" {...bind("origin")} />
      </div>
      <Stops findings={findings} {...allowed} />
      {findings && <Findings findings={findings} />}
    </ActionDialog>
  );
}
