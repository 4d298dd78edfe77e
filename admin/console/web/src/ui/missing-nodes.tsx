import { missingNodes } from "../data/api";
import { useStore } from "../data/store";
import { Notice } from "./layout";

/** Names the nodes of a cluster that are down, if any, and says what follows from that. */
export function MissingNodes({ children }: { children: string }) {
  const nodes = useStore(missingNodes);
  return (
    nodes.length > 0 && (
      <Notice tone="bad" alert>
        <p class="wrap">
          <strong>{`Cannot reach ${nodes.join(" and ")}.`}</strong> {children}
        </p>
      </Notice>
    )
  );
}
