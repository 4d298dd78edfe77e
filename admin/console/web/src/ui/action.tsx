import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { refreshAll } from "../data/api";
import { navigate } from "../data/route";
import { Button } from "./button";
import { closeDialog, Dialog } from "./dialog";
import { ErrorNotice } from "./errors";
import { Field } from "./form";
import { Notice, Skeleton } from "./layout";
import { MissingNodes } from "./missing-nodes";
import type { Tone } from "./state";
import { toast } from "./toast";

export interface Preview<T> {
  /** The latest answer, which may be for earlier input. */
  data?: T;
  error?: Error;
  /** Whether data is the answer for the current input. */
  current: boolean;
}

/** Runs a dry run, and again shortly after its input changes. Unlike a query, it never changes while it is being read. */
export function usePreview<T>(input: unknown, run: (signal: AbortSignal) => Promise<T>): Preview<T> {
  const key = JSON.stringify(input);
  const [state, setState] = useState<{ key?: string; data?: T; error?: Error }>({});
  const latest = useRef({ run, delay: 0 });
  latest.current.run = run;
  useEffect(() => {
    const abort = new AbortController();
    const start = async () => {
      try {
        const data = await latest.current.run(abort.signal);
        if (!abort.signal.aborted) setState({ key, data });
      } catch (error) {
        if (!abort.signal.aborted) setState((old) => ({ key, data: old.data, error: error as Error }));
      }
    };
    const timer = setTimeout(() => void start(), latest.current.delay);
    latest.current.delay = 250;
    return () => {
      clearTimeout(timer);
      abort.abort();
    };
  }, [key]);
  return { data: state.data, error: state.key === key ? state.error : undefined, current: state.key === key && !state.error };
}

/** Shows the answer of a dry run. It is marked as busy while the next one is computed. */
export function Previewed<T>({ preview, children }: { preview: Preview<T>; children: (data: T) => ComponentChildren }) {
  const { data, error, current } = preview;
  if (data === undefined && !error) return <Skeleton lines={3} />;
  return (
    <div class="stack preview" aria-live="polite" aria-busy={!current && !error}>
      {data !== undefined && children(data)}
      <ErrorNotice error={error} />
    </div>
  );
}

/** What follows an action: a message, or a page that shows its progress. */
export interface Outcome {
  message?: string;
  tone?: Tone;
  next?: string;
}

/** Runs a change that needs no confirmation, and reports its outcome. */
export function perform(change: () => Promise<Outcome>) {
  change().then(finish, (error: Error) => toast(error.message, "bad"));
}

function finish({ message, tone, next }: Outcome) {
  closeDialog();
  refreshAll();
  if (message) toast(message, tone);
  if (next) navigate(next);
}

export interface ActionProps {
  title: string;
  /** The text of the button. It should include the count. */
  confirm: string;
  danger?: boolean;
  disabled?: boolean;
  wide?: boolean;
  plan?: boolean;
  /** Omits the reason, for a change that is not audited. */
  noReason?: boolean;
  run: (reason: string | undefined) => Promise<Outcome>;
  children: ComponentChildren;
}

/** A dialog that confirms a change. If the change fails, it stays open with the error and all that was typed. */
export function ActionDialog({ title, confirm, danger, disabled, wide, plan, noReason, run, children }: ActionProps) {
  const [reason, setReason] = useState("");
  const [error, setError] = useState<Error>();
  const [busy, setBusy] = useState(false);
  const [escaped, setEscaped] = useState(false);
  const hasTyped = useRef(false);
  const onInput = ({ target }: Event) => {
    hasTyped.current ||= (target as Element).matches("input[type=text], textarea");
    setError(undefined);
    setEscaped(false);
  };
  const onEscape = () => (hasTyped.current ? setEscaped(true) : closeDialog());
  const submit = async () => {
    if (busy || disabled) return;
    setBusy(true);
    setError(undefined);
    try {
      finish(await run(reason.trim() || undefined));
    } catch (failure) {
      setError(failure as Error);
      setBusy(false);
    }
  };
  const footer = (
    <>
      <div class="dialog-error stack tight">
        <ErrorNotice alert error={error} />
        {escaped && (
          <Notice tone="info" alert>
            Esc keeps what you have typed. To discard it, choose Close.
          </Notice>
        )}
      </div>
      <Button onClick={closeDialog}>Close</Button>
      <Button submit kind={danger ? "danger" : "primary"} disabled={disabled || busy}>
        {busy ? "Working…" : confirm}
      </Button>
    </>
  );
  return (
    <Dialog title={title} wide={wide} plan={plan} footer={footer} onSubmit={() => void submit()} onInput={onInput} onEscape={onEscape}>
      <MissingNodes>Jobs and settings there are not counted or changed.</MissingNodes>
      {children}
      {!noReason && (
        <Field label="Reason" name="reason" placeholder="Optional; recorded in the audit log" value={reason} onChange={setReason} />
      )}
    </Dialog>
  );
}
