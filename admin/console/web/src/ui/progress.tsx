import type { Schema } from "../data/api";
import { count, sum } from "../data/format";
import { Bar, Legend, type Part, type Tone } from "./state";

type Progress = Schema["Progress"];

const tones: Record<string, Tone> = {
  completed: "good",
  done: "good",
  failed: "bad",
  running: "info",
  restored: "info",
  incomplete: "warn",
  left_out: "warn",
};

function partsOf({ parts }: Progress): Part[] {
  return parts.map(({ name, count }) => ({ name: name.replace("_", " "), count, tone: tones[name] ?? "neutral" }));
}

export function describeProgress(progress: Progress): string {
  return partsOf(progress)
    .map((part) => `${count(part.count)} ${part.name}`)
    .join(", ");
}

/** The work of a bulk operation or a backfill, as the server counts it. A large bar has a legend. */
export function ProgressBar({ progress, large }: { progress: Progress; large?: boolean }) {
  const parts = partsOf(progress);
  return (
    <>
      <Bar large={large} total={sum(parts.map((part) => part.count))} parts={parts} />
      {large && <Legend parts={parts} />}
    </>
  );
}
