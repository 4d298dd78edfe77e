import { X } from "lucide";
import type { ComponentChildren } from "preact";
import { Button } from "./button";
import type { Selection } from "./table";

/** The actions for the selected rows, if there are any. */
export function SelectionBar({ selection, text, children }: { selection: Selection; text: string; children: ComponentChildren }) {
  if (selection.keys.size === 0) return null;
  return (
    <div class="selection-bar row" role="group" aria-label="Selection">
      <strong>{text}</strong>
      {children}
      <Button kind="quiet" icon={X} label="Clear the selection" onClick={() => selection.set([])} />
    </div>
  );
}
