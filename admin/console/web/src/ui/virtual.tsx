import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

/** The height of a row in pixels, as in tree.css. */
const rowHeight = 36;

/** Browsers cap the height of an element: Firefox at 17.9 million pixels, which is half a million rows. */
const maxTrack = 8_000_000;

interface Props {
  name: string;
  total: number;
  /** The number of rows that are visible at once. */
  height: number;
  /** Renders the rows from first up to but not including end. */
  children: (first: number, end: number) => ComponentChildren;
}

/** A scrolling list that renders only its visible rows, however many there are. */
export function VirtualList({ name, total, height, children }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const [top, setTop] = useState(0);
  const visible = Math.min(height, total);
  const track = Math.min(total * rowHeight, maxTrack);
  const range = track - visible * rowHeight;
  const position = range > 0 ? Math.min(Math.max(top / range, 0), 1) * (total - visible) : 0;
  const first = Math.floor(position);

  // On a shortened track the browser's own paging would skip rows.
  useLayoutEffect(() => {
    const element = box.current;
    const onKey = (event: KeyboardEvent) => {
      const rows = { PageDown: visible - 1, PageUp: 1 - visible, ArrowDown: 1, ArrowUp: -1, End: total, Home: -total }[event.key];
      if (!element || rows === undefined || range <= 0) return;
      event.preventDefault();
      element.scrollTop += (rows * range) / (total - visible);
    };
    element?.addEventListener("keydown", onKey);
    return () => element?.removeEventListener("keydown", onKey);
  }, [range, total, visible]);

  return (
    <div
      ref={box}
      class="virtual"
      role="group"
      aria-label={name}
      tabIndex={0}
      style={{ height: `${visible * rowHeight}px` }}
      onScroll={(event) => setTop(event.currentTarget.scrollTop)}
    >
      <div style={{ height: `${track}px` }}>
        <div class="virtual-window" style={{ height: `${visible * rowHeight}px` }}>
          <ul style={{ translate: `0 ${(first - position) * rowHeight}px` }}>{children(first, Math.min(first + visible + 1, total))}</ul>
        </div>
      </div>
    </div>
  );
}
