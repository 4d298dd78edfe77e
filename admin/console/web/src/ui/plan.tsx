import { createContext, type ComponentChildren, type FunctionComponent } from "preact";
import { useContext, useRef } from "preact/hooks";
import type { Schema } from "../data/api";
import { capitalize } from "../data/format";
import { ActionDialog, type ActionProps, type Preview } from "./action";
import { Notice, Skeleton } from "./layout";

type Finding = Schema["ActionFinding"];

/** Draws the button of a remedy. The shell provides it, because a remedy opens the dialogs that show findings. */
export const RemedyView = createContext<FunctionComponent<{ remedy: Schema["Remedy"] }>>(() => null);

/** The buttons of some remedies, each once. */
export function Remedies({ of }: { of: (Schema["Remedy"] | undefined)[] | null | undefined }) {
  const View = useContext(RemedyView);
  const distinct = new Map((of ?? []).flatMap((remedy) => (remedy?.action ? [[JSON.stringify(remedy), remedy] as const] : [])));
  return [...distinct].map(([key, remedy]) => <View key={key} remedy={remedy} />);
}

/** Returns true from the first time that it is given true. A control that a finding offers must not vanish when it is used. */
export function useSticky(value: boolean): boolean {
  const seen = useRef(false);
  seen.current ||= value;
  return seen.current;
}

/** The codes that only say what the jobs' own options will do. */
const informing = ["once_only", "keys_dropped"];

/** How many findings with one code are shown at first. */
const few = 3;

function FindingLine({ finding: { text, remedy } }: { finding: Finding }) {
  return (
    <div class="row finding">
      <span class="grow">{text}</span>
      <Remedies of={[remedy]} />
    </div>
  );
}

interface FindingsProps {
  /** Sentences of the plan. They may say what some of the findings do. */
  warnings?: (string | undefined)[] | null;
  findings?: Finding[] | null;
  /** The findings that no warning states. By default, all. */
  unstated?: Finding[] | null;
}

/** A plan's warnings and findings, each once, with their remedies. A finding begins with a name, which keeps its case. */
export function Findings({ warnings, findings, unstated = findings }: FindingsProps) {
  const stated = (findings ?? []).filter(({ text }) => !unstated?.some((other) => other.text === text));
  return (
    <>
      {warnings?.map(
        (text) =>
          text && (
            <Notice key={text} tone="warn">
              {capitalize(text)}
            </Notice>
          ),
      )}
      <div class="row remedies">
        <Remedies of={stated.slice(0, 2 * few).map(({ remedy }) => remedy)} />
      </div>
      {[...Map.groupBy(unstated ?? [], ({ code }) => code)].map(([code, same]) => {
        const lines = same.map((finding) => <FindingLine key={finding.text} finding={finding} />);
        return (
          <Notice key={code} tone={informing.includes(code) ? "info" : "warn"}>
            {lines.slice(0, few)}
            {lines.length > few && (
              <details>
                <summary>{`${lines.length - few} more like these`}</summary>
                <div class="stack tight">{lines.slice(few)}</div>
              </details>
            )}
          </Notice>
        );
      })}
    </>
  );
}

/** The parts of a plan, in the order in which they are shown. */
export interface PlanParts {
  work?: ComponentChildren;
  findings?: ComponentChildren;
  /** The rest of the work, if it is so long that it would push the findings out of sight. */
  rest?: ComponentChildren;
}

interface Props extends Omit<ActionProps, "children" | "wide" | "plan"> {
  /** Says or asks what is selected. */
  children: ComponentChildren;
  preview: Preview<unknown>;
  parts: PlanParts | null | undefined;
  /** More of the plan is still to come. */
  unfinished?: boolean;
  options?: ComponentChildren;
  rareOptions?: ComponentChildren;
}

/** The dialog of all that starts work: the selection, what will run, the findings, and then the options. */
export function PlanDialog({ children, preview, parts, unfinished, options, rareOptions, ...action }: Props) {
  const { data, error, current } = preview;
  const isStale = !current && !error;
  return (
    <ActionDialog plan {...action}>
      {children}
      {error && <Notice tone="bad">{error.message}</Notice>}
      {data === undefined && !error && <Skeleton lines={3} />}
      {parts && (
        <div class="stack plan-parts" aria-live="polite" aria-busy={isStale || unfinished}>
          <section class="stack options plan-work" hidden={!!error}>
            <h3>{isStale || unfinished ? "Planning…" : "What will run"}</h3>
            {parts.work}
          </section>
          <section class="stack options plan-findings">
            <h3>{unfinished ? "Found so far" : "Before you confirm"}</h3>
            {parts.findings}
          </section>
          {!error && parts.rest}
        </div>
      )}
      {options}
      {rareOptions && (
        <details>
          <summary>More options</summary>
          <div class="stack">{rareOptions}</div>
        </details>
      )}
    </ActionDialog>
  );
}

/** The first line of what will run. The count is bold. */
export function Headline({ count, children }: { count: string; children?: string }) {
  return (
    <p class="plan-headline">
      <strong>{count}</strong> {children}
    </p>
  );
}
