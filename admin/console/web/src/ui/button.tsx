import type { IconNode } from "lucide";
import type { ComponentChildren } from "preact";
import { Icon } from "./icon";

interface Props {
  kind?: "primary" | "danger" | "quiet";
  icon?: IconNode;
  /** The name of a button that shows only an icon, or whose text is ambiguous without its row. */
  label?: string;
  /** Makes it a link. */
  href?: string;
  submit?: boolean;
  disabled?: boolean;
  expanded?: boolean;
  class?: string;
  onClick?: () => void;
  children?: ComponentChildren;
}

export function Button({ kind, icon, label, href, submit, disabled, expanded, onClick, children, ...rest }: Props) {
  const common = { class: ["button", kind, rest.class].filter(Boolean).join(" "), "aria-label": label, title: label, onClick };
  const content = [icon && <Icon of={icon} />, children];
  if (href)
    return (
      <a {...common} href={href}>
        {content}
      </a>
    );
  return (
    <button {...common} type={submit ? "submit" : "button"} disabled={disabled} aria-expanded={expanded}>
      {content}
    </button>
  );
}
