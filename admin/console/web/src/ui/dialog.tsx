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
  children: ComponentChildren;
}

export function Dialog({ title, wide, plan, footer, onSubmit = closeDialog, children }: Props) {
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
  return (
    <dialog ref={dialog} class={plan ? "plan" : wide ? "wide" : undefined} aria-labelledby={id} onCancel={closeDialog}>
      <form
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
