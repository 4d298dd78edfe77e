import { X } from "lucide";
import { Store, useStore } from "../data/store";
import { Button } from "./button";
import { Icon } from "./icon";
import { toneIcons } from "./layout";
import type { Tone } from "./state";

interface Toast {
  id: number;
  text: string;
  tone: Tone;
}

const toasts = new Store<Toast[]>([]);
let lastID = 0;

function dismiss(id: number) {
  toasts.set(toasts.value.filter((t) => t.id !== id));
}

/** Reports the result of an action. Anything but a success stays until it is dismissed. */
export function toast(text: string, tone: Tone = "good") {
  const id = ++lastID;
  toasts.set([...toasts.value.slice(-2), { id, text, tone }]);
  if (tone === "good") setTimeout(() => dismiss(id), 6000);
}

export function Toasts() {
  return (
    <div class="toasts" role="status">
      {useStore(toasts).map(({ id, text, tone }) => (
        <div key={id} class={`toast ${tone}`}>
          <Icon of={toneIcons[tone]} />
          <span class="grow wrap">{text}</span>
          <Button kind="quiet" icon={X} label="Close this message" onClick={() => dismiss(id)} />
        </div>
      ))}
    </div>
  );
}
