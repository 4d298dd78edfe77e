import { label } from "./format";

// Only the server parses conditions. The console needs to know no more than where the field ends and the value begins.

/** Splits "args.site>=7" at its operator. It returns undefined for text that does not start with a field and an operator. */
export function splitCondition(text: string): { field: string; operator: string; value: string } | undefined {
  const [, field, operator, value = ""] = /^\s*((?:"(?:[^"\\]|\\.)*"|[^\s"=!<>~])+)\s*(!=|!~|<=|>=|[=<>~])\s*(.*)$/s.exec(text) ?? [];
  return field && operator ? { field, operator, value } : undefined;
}

/** Replaces the operator of a condition. */
export function withOperator(condition: string, operator: string): string {
  const parts = splitCondition(condition);
  return parts ? parts.field + operator + parts.value : condition;
}

/** Returns the condition that a field contains a text. */
export function containing(field: string, text: string): string {
  return `${field}~${JSON.stringify(text)}`;
}

/** Returns the condition that the text of a search stands for. Plain text is sought in textField. */
export function toCondition(textField: string, text: string): string {
  return splitCondition(text) ? text : containing(textField, text);
}

/** Returns the condition that a text field has one of the values, or no condition if there are no values. */
export function oneOf(field: string, values: string[]): string[] {
  return values.length === 0 ? [] : [`${field}=${JSON.stringify(values.length === 1 ? values[0] : values)}`];
}

/** Adds conditions or fields to a list, unless it has them. */
export function including(list: string[] | undefined, ...added: string[]): string[] {
  return [...new Set([...(list ?? []), ...added])];
}

/** Says in words what the parameters of a filter select, each that is set in one phrase. */
export function describeFilter(filter: Record<string, string[] | boolean>): string[] {
  return Object.entries(filter).flatMap(([name, value]) => {
    if (!Array.isArray(value)) return value ? label(name) : [];
    return name === "where" || value.length === 0 ? value : `${label(name)}: ${value.join(", ")}`;
  });
}
