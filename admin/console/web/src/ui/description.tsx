export function firstLine(text = ""): string {
  return text.split("\n", 1)[0]!;
}

const shortLength = 400;
const shortLines = 4;

/** The description of a schedule or a step, as plain text. A long one opens on request. */
export function Description({ text }: { text?: string }) {
  if (!text) return null;
  if (text.length <= shortLength && text.split("\n").length <= shortLines) return <p class="description">{text}</p>;
  const first = firstLine(text);
  const fits = first.length <= shortLength;
  return (
    <details class="description">
      <summary>{fits ? first : `${first.slice(0, shortLength / 2)}…`}</summary>
      {fits ? text.slice(first.length + 1) : text}
    </details>
  );
}

/** Returns the description of a step. A step may be named "constructor", which every object inherits. */
export function stepDescription(schedule: { step_descriptions?: Record<string, string> } | undefined, step = ""): string | undefined {
  const all = schedule?.step_descriptions ?? {};
  return Object.hasOwn(all, step) ? all[step] : undefined;
}
