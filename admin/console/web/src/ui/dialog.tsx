import { X } from "lucide";
import type { ComponentChildren, VNode } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { route } from "../data/route";
import { Store, useStore } from "../data/store";
import { Button } from "./button";
import { toast } from "./toast";

// A dialog lives outside the page that opened it, so a refresh of the page cannot close or change it.
const current = new Store<VNode | null>(null);
route.subscribe(closeDialog);

export function openDialog(dialog: VNode) {
  current.set(dialog);
}

/** Opens a dialog that starts from a current setting, once that has been read. */
export function opening(read: () => Promise<VNode>) {
  return () => void read().then(openDialog, (error: Error) => toast(error.message, "bad"));
}

export function closeDialog() {
  current.set(null);
}

export function CurrentDialog() {
  return useStore(current);
}

interface Props {
  title: string;
  wide?: boolean;
  /** It scrolls as a whole, so that its button comes after all that it says. */
  plan?: boolean;
  footer?: ComponentChildren;
  onSubmit?: () => void;
  onInput?: (event: Event) => void;
  onEscape?: () => void;
  children: ComponentChildren;
}

export function Dialog({ title, wide, plan, footer, onSubmit = closeDialog, onInput, onEscape = closeDialog, children }: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const [element, opener] = [dialog.current, document.activeElement];
    element?.showModal();
    return () => {
      element?.close();
      if (opener instanceof HTMLElement) opener.focus({ preventScroll: true });
    };
  }, []);
  // A browser lets a page refuse only the first request to close a dialog, so the key itself is taken.
  const escape = (event: Event) => {
    if (event.defaultPrevented || (event instanceof KeyboardEvent && (event.key !== "Escape" || event.isComposing))) return;
    event.preventDefault();
    if (event.cancelable) onEscape();
    else closeDialog();
  };
  return (
    <dialog ref={dialog} class={plan ? "plan" : wide ? "wide" : undefined} aria-labelledby={id} onKeyDown={escape} onCancel={escape}>
      <form
        onInput={onInput}
        onSubmit={(event) => {
          event.preventDefault();
          onSubmit();
        }}
      >
        <div class="dialog-header">
          <h2 id={id}>{title}</h2>
          <Button kind="quiet" icon={X} label="Close" onClick={closeDialog} />
        </div>
        <div class="dialog-body stack" tabIndex={plan ? undefined : 0}>
          {children}
        </div>
        {footer && <div class="dialog-footer row end">{footer}</div>}
      </form>
    </dialog>
  );
}
