import { Plus, X } from "lucide";
import type { Schema } from "../data/api";
import { Button } from "../ui/button";
import { Field, type Binding } from "../ui/form";

type Param = Schema["ScheduleParam"];

/** Says what value a param has unless one is given. */
export function describeDefault(param: Param): string {
  if (param.date) return param.date === "0d" ? "the run's date" : `the run's date ${param.date}`;
  if (param.time) return `the run's time ${param.time.replace(/^\d/, "+$&")}, rounded down`;
  return param.default === "" ? "empty" : (param.default ?? "required");
}

/** A param in a form. Its text is the offset of a date or time, or else the default. */
interface ParamRow {
  name: string;
  type: string;
  text: string;
  description: string;
}

const types = { date: "Date", time: "Time", default: "Text with a default", required: "Required text" };
const usualOffsets: Record<string, string> = { date: "-1d", time: "-1h" };

export function toRow(param: Param): ParamRow {
  const type = (["date", "time", "default"] as const).find((field) => param[field] != null);
  return { name: param.name, type: type ?? "required", text: (type && param[type]) ?? "", description: param.description ?? "" };
}

export function toParam({ name, type, text, description }: ParamRow): Param {
  return { name: name.trim(), description, ...(type !== "required" && { [type]: type === "default" ? text : text.trim() }) };
}

/** The fields that declare a schedule's params. */
export function ParamFields({ value: rows, onChange }: Binding<ParamRow[]>) {
  return (
    <div class="stack options">
      {rows.map((row, i) => {
        const change = (part: Partial<ParamRow>) => onChange(rows.with(i, { ...row, ...part }));
        const hasOffset = row.type in usualOffsets;
        return (
          <div key={i} class="param-fields" role="group" aria-label={`Param ${i + 1}`}>
            <Field label="Param" required value={row.name} onChange={(name) => change({ name })} />
            <Field
              label="Type"
              options={Object.entries(types)}
              value={row.type}
              onChange={(type) => change({ type, text: usualOffsets[type] ?? "" })}
            />
            <Field
              label={hasOffset ? "Offset" : "Default"}
              required={hasOffset}
              disabled={row.type === "required"}
              value={row.text}
              onChange={(text) => change({ text })}
            />
            <Button kind="quiet" icon={X} label={`Remove param ${row.name}`} onClick={() => onChange(rows.toSpliced(i, 1))} />
            <Field label="Help for this param" rows={1} value={row.description} onChange={(description) => change({ description })} />
          </div>
        );
      })}
      <div class="row">
        <Button icon={Plus} onClick={() => onChange([...rows, toRow({ name: "", date: usualOffsets.date })])}>
          Add a param
        </Button>
        <span class="muted small">
          Params are the root's args. The first date or time names the run's period.
          {rows.some(({ text }) => text === "(hidden)") && " To change any param, type the hidden defaults again."}
        </span>
      </div>
    </div>
  );
}
