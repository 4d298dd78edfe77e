import { createContext, type ComponentChildren, type FunctionComponent } from "preact";
import { useContext, useRef, useState } from "preact/hooks";
import type { Schema } from "../data/api";
import { capitalize, plural, withChoices } from "../data/format";
import { stops, whyRefused } from "../data/stops";
import { ActionDialog, type ActionProps, type Preview } from "./action";
import { ErrorNotice } from "./errors";
import { Check, type Binding } from "./form";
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

/** How many findings with one code are shown at first. */
const few = 3;

function FindingLines({ of }: { of: Finding[] }) {
  const lines = of.map(({ text, remedy }) => (
    <div key={text} class="row finding">
      <span class="grow">{withChoices(text)}</span>
      <Remedies of={[remedy]} />
    </div>
  ));
  return (
    <>
      {lines.slice(0, few)}
      {lines.length > few && (
        <details>
          <summary>{`${lines.length - few} more like these`}</summary>
          <div class="stack tight">{lines.slice(few)}</div>
        </details>
      )}
    </>
  );
}

function isNote(finding: Finding): boolean {
  return !finding.stops && !finding.allowed;
}

/** Reports whether a sentence of a plan only repeats one of its stops, allowed or not. */
export function repeatsStop(text: string, findings: Finding[] | null | undefined): boolean {
  return Boolean(findings?.some((finding) => !isNote(finding) && finding.text === text));
}

interface FindingsProps {
  /** Sentences of the plan. They may say what some of the findings do. */
  warnings?: (string | undefined)[] | null;
  findings?: Finding[] | null;
  /** The findings that no warning states. By default, all. */
  unstated?: Finding[] | null;
}

/** A plan's warnings and notes, each once, with their remedies. A finding begins with a name, which keeps its case. */
export function Findings({ warnings, findings, unstated = findings }: FindingsProps) {
  const stated = (findings ?? []).filter(isNote).filter(({ text }) => !unstated?.some((other) => other.text === text));
  return (
    <>
      {warnings?.map(
        (text) =>
          text &&
          !repeatsStop(text, findings) && (
            <Notice key={text} tone="warn">
              {capitalize(withChoices(text))}
            </Notice>
          ),
      )}
      <div class="row remedies">
        <Remedies of={stated.slice(0, 2 * few).map(({ remedy }) => remedy)} />
      </div>
      {[...Map.groupBy(unstated?.filter(isNote) ?? [], ({ code }) => code)].map(([code, same]) => (
        <Notice key={code} tone={code === "once_only" ? "info" : "warn"}>
          <FindingLines of={same} />
        </Notice>
      ))}
    </>
  );
}

/** Holds the codes of the stops that the user has ticked. allow is the request's option. */
export function useAllow() {
  const [value, onChange] = useState<string[]>([]);
  return { allow: value.length > 0 ? value : undefined, allowed: { value, onChange } };
}

interface StopsProps {
  findings: Finding[] | null | undefined;
  /** What the plan leaves out, counted by reason. */
  refused?: { counts: Record<string, number>; noun: string };
}

/** One notice for each code that stops work, with the checkbox that allows it. A ticked code stays, even if the plan no longer has it. */
export function Stops({ findings, refused, value: allowed, onChange }: StopsProps & Binding<string[]>) {
  const byCode = Map.groupBy(findings?.filter((finding) => !isNote(finding)) ?? [], ({ code }) => code);
  const counted = Object.keys(refused?.counts ?? {}).filter((because) => because in stops);
  return [...new Set([...byCode.keys(), ...counted, ...allowed])].sort().map((code) => {
    const isAllowed = allowed.includes(code);
    const n = refused?.counts[code];
    const leftOut = n ? `${plural(n, refused.noun)} left out` : "Left out";
    return (
      <Notice key={code} tone={isAllowed ? "warn" : "bad"}>
        <strong>{`${isAllowed ? "Allowed" : leftOut}: ${whyRefused(code)}`}</strong>
        <FindingLines of={byCode.get(code) ?? []} />
        <Check
          label={stops[code]?.choice ?? "Run it anyway"}
          hint={stops[code]?.hint}
          value={isAllowed}
          onChange={(isOn) => onChange(isOn ? [...allowed, code] : allowed.filter((other) => other !== code))}
        />
      </Notice>
    );
  });
}

/** The parts of a plan, in the order in which they are shown. */
export interface PlanParts {
  work?: ComponentChildren;
  /** The work is a single run, and it is stopped. */
  stopped?: boolean;
  stops?: StopsProps;
  findings?: ComponentChildren;
  /** The rest of the work, if it is so long that it would push the findings out of sight. */
  rest?: ComponentChildren;
  /** Whether a change can be taken back, and how. */
  undo?: { final?: boolean; text?: string };
}

interface Props extends Omit<ActionProps, "children" | "wide" | "plan"> {
  /** Says or asks what is selected. */
  children: ComponentChildren;
  preview: Preview<unknown>;
  parts: PlanParts | null | undefined;
  allowed?: Binding<string[]>;
  /** That of the work, unless it runs jobs. */
  heading?: string;
  /** More of the plan is still to come. */
  unfinished?: boolean;
  options?: ComponentChildren;
  rareOptions?: ComponentChildren;
}

/** The dialog of all that starts work: the selection, what will run, the stops, the notes, and then the options. */
export function PlanDialog(props: Props) {
  const { children, preview, parts, allowed, heading = "What will run", unfinished, options, rareOptions, disabled, ...action } = props;
  const { data, error, current } = preview;
  const isStale = !current && !error;
  return (
    <ActionDialog plan disabled={parts?.stopped || disabled} {...action}>
      {children}
      <ErrorNotice error={error} />
      {data === undefined && !error && <Skeleton lines={3} />}
      {parts && (
        <div class="stack plan-parts" aria-live="polite" aria-busy={isStale || unfinished}>
          <section class="stack options plan-work" hidden={!!error}>
            <h3>{isStale || unfinished ? "Planning…" : parts.stopped ? "What would run" : heading}</h3>
            {parts.work}
          </section>
          <section class="stack options plan-findings">
            <h3>{unfinished ? "Found so far" : "Before you confirm"}</h3>
            {parts.stops && allowed && <Stops {...parts.stops} {...allowed} />}
            {parts.findings}
            {parts.undo && (
              <Notice tone={parts.undo.final ? "warn" : "neutral"}>
                <p class="undo">
                  {parts.undo.final && <strong>This cannot be undone. </strong>}
                  {parts.undo.text}
                </p>
              </Notice>
            )}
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

/** The same dialog for a change that deletes, settles or replaces something. */
export function ChangeDialog(props: Omit<Props, "allowed" | "heading">) {
  return <PlanDialog heading="What will happen" {...props} />;
}

/** Warnings of a plan. Those that are false are left out. */
export function Warnings({ of }: { of: (string | false | undefined)[] }) {
  return of.map(
    (text) =>
      text && (
        <Notice key={text} tone="warn">
          {text}
        </Notice>
      ),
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
