import { useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { splitCondition, toCondition, withOperator } from "../data/conditions";
import { plural } from "../data/format";
import { useQuery } from "../data/query";
import { Combobox, type Suggestion } from "../ui/combobox";
import type { Binding } from "../ui/form";
import type { Source } from "./source";

type Fields = Schema["JobFields"];

const meanings: Record<string, string> = {
  "=": "equals",
  "!=": "does not equal",
  "<": "is less or earlier",
  "<=": "is at most",
  ">": "is greater or later",
  ">=": "is at least",
  "~": "contains",
  "!~": "does not contain",
};

/** Values for the types that are not worth counting, because nearly every job has another one. */
const examples: Record<string, string[]> = { time: ["now-1h", "now-24h", "now-7d"], duration: ["1s", "1m", "1h"], log: [] };

function takes(type: string, operator: string): boolean {
  if (operator.includes("~")) return !["number", "time", "duration"].includes(type);
  return type !== "log" && (type !== "tags" || !/[<>]/.test(operator));
}

/** Returns the fields, and a function that starts loading them. A page that nobody searches does not pay for the sample of paths. */
function useFields(similar: Source["similar"]) {
  const [wanted, setWanted] = useState(false);
  return [useQuery("/jobs/fields", wanted ? similar : null, { every: "never" }).data, () => setWanted(true)] as const;
}

function describe(fields: Fields | undefined, name: string) {
  return fields?.fields.find((field) => field.name === name || (field.has_path && name.startsWith(`${field.name}.`)));
}

/** Returns the paths and fields that contain the typed text, those that start with it first. */
function suggestFields(fields: Fields | undefined, typed: string): Suggestion[] {
  if (!fields) return [];
  const position = ({ text }: Suggestion) => Math.sign(text.toLowerCase().indexOf(typed.trim().toLowerCase()));
  return [...fields.paths.map((text) => ({ text })), ...fields.fields.map(({ name, help }) => ({ text: name, note: help }))]
    .filter((suggestion) => position(suggestion) >= 0)
    .sort((a, b) => position(a) - position(b));
}

/** Completes text that has no operator yet. */
function suggestStart(fields: Fields | undefined, typed: string): Suggestion[] {
  const names = suggestFields(fields, typed);
  const field = names.some(({ text }) => text === typed) ? describe(fields, typed) : undefined;
  const operators = fields?.operators.filter((operator) => field && takes(field.type, operator)) ?? [];
  return [
    ...operators.map((operator) => ({ text: typed + operator, note: meanings[operator] })),
    ...names.filter(({ text }) => text !== typed),
  ].map((suggestion) => ({ ...suggestion, unfinished: true }));
}

/** Completes a condition with the most frequent values in the list. */
function useValues(source: Source, fields: Fields | undefined, typed: string): Suggestion[] {
  const { field = "", operator = "", value = "" } = splitCondition(typed) ?? {};
  const info = describe(fields, field);
  const fixed = info && (info.values ?? examples[info.type]);
  const filter = source.counts ? source.filter : source.similar;
  const { data } = useQuery(source.counts ?? "/jobs/search/counts", info && !fixed ? { ...filter, by: field } : null, { every: "never" });
  const counted = data?.counts
    .filter((row) => row.where && (row.value !== null || operator === "=" || operator === "!="))
    .map(({ where, count }) => ({
      text: withOperator(where, operator),
      note: source.counts && operator === "=" ? plural(count, source.noun, undefined, Boolean(data.next) || data.approximate) : undefined,
    }));
  const all = fixed?.map((example) => ({ text: field + operator + example })) ?? counted ?? [];
  return all.filter(({ text }) => splitCondition(text)?.value.toLowerCase().includes(value.toLowerCase()));
}

interface InputProps extends Binding<string> {
  onSubmit: (text: string) => void;
}

/** An input for one condition, which completes its field, its operator and its value. */
export function ConditionInput({ source, ...input }: InputProps & { source: Source }) {
  const [fields, load] = useFields(source.similar);
  const typed = input.value.trim();
  const values = useValues(source, fields, typed);
  const asText = typed ? [{ text: toCondition(source.textField, typed), note: "Search for this text" }] : [];
  return (
    <Combobox
      {...input}
      label="Condition"
      placeholder={`A condition such as args.site=7, or text in the ${source.textField}`}
      suggestions={splitCondition(typed) ? values : [...suggestStart(fields, typed), ...asText]}
      onFocus={load}
    />
  );
}

/** An input for the name of a field that has a value. */
export function FieldInput({
  similar,
  ...input
}: InputProps & { similar: Source["similar"]; label: string; labelled?: boolean; placeholder?: string }) {
  const [fields, load] = useFields(similar);
  const suggestions = suggestFields(fields, input.value)
    .filter(({ text }) => text !== "log")
    .map((suggestion) => (suggestion.text === "meta" ? { ...suggestion, text: "meta.", unfinished: true } : suggestion));
  return <Combobox {...input} suggestions={suggestions} onFocus={load} />;
}
