import { options } from "preact";
import { showControls } from "../data/json";

function escape(children: unknown): unknown {
  if (typeof children === "string") return showControls(children);
  return Array.isArray(children) ? children.map(escape) : children;
}

/**
 * Makes control characters visible in all text that is rendered from now on. Kinds, args, errors and actors come from
 * anywhere, and a bidirectional override in one could disguise what an action applies to. Doing it here means that no
 * page can forget it.
 */
export function escapeRenderedText() {
  options.vnode = (vnode) => {
    const props = vnode.props as Record<string, unknown>;
    for (const name of ["children", "title", "aria-label"]) {
      if (typeof vnode.type === "string" || name === "children") {
        if (props[name] != null) props[name] = escape(props[name]);
      }
    }
  };
}
