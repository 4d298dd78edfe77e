import { useEffect, useRef, useState } from "preact/hooks";
import { address, edits, missingNodes, paces, request, type Answer, type Arguments, type Pace, type Path } from "./api";
import { changes } from "./live";

export interface Query<T> {
  /** The latest answer. It stays while a refresh is under way, and if one fails. */
  data?: T;
  error?: Error;
  /** The number of edits that had been made from this page when the answer was requested. */
  edition?: number;
  /** Whether the server has asked for a long pause before the next answer. */
  slow?: boolean;
  reload: () => void;
}

const longPauseSeconds = 60;

const missingByQuery = new Map<object, string[]>();

/** Records which nodes the shown answer of a query lacks. */
function setMissing(query: object, nodes: string[]) {
  if (nodes.length > 0) missingByQuery.set(query, nodes);
  else if (!missingByQuery.delete(query)) return;
  missingNodes.set([...new Set([...missingByQuery.values()].flat())].sort());
}

export interface Options {
  /** The shortest pause between refreshes in seconds, or "never" to refresh only after edits from this page. */
  every?: number | "never";
  /** Refresh even if the server reports no change. */
  poll?: boolean;
}

/**
 * Loads something, and again whenever key or the database changes. A null key loads nothing. Refreshes never overlap,
 * and the pause after one is at least five times its duration, so a slow database gets less work. The server lengthens
 * it when many consoles are open, and may then answer a refresh with what it told another console during the pause.
 */
export function useLoad<T>(key: string | null, load: (signal: AbortSignal) => Promise<T>, { every = 2, poll }: Options = {}): Query<T> {
  const [state, setState] = useState<Omit<Query<T>, "reload"> & { key?: string }>({});
  const [reloads, setReloads] = useState(0);
  const latest = useRef(load);
  latest.current = load;

  useEffect(() => () => setMissing(latest, []), [key]);
  useEffect(() => {
    if (key === null) return;
    const abort = new AbortController();
    let timer: number | undefined;
    let resting = false;
    let changedAt = -Infinity;
    let maxAge = 0;
    const run = async () => {
      const [start, edition] = [performance.now(), edits.value];
      resting = false;
      const pace: Pace = { maxAge, age: 0, pause: 0, missing: [] };
      paces.set(abort.signal, pace);
      let failed = false;
      try {
        const data = await latest.current(abort.signal);
        if (abort.signal.aborted) return;
        setMissing(latest, pace.missing);
        setState({ key, data, edition, slow: pace.pause > longPauseSeconds });
      } catch (error) {
        failed = true;
        if (!abort.signal.aborted) setState((old) => ({ ...(old.key === key && old), key, error: error as Error }));
      }
      const partial = pace.missing.length > 0;
      const seconds = partial ? 5 : every;
      if (abort.signal.aborted || seconds === "never") return;
      const wake = () => {
        resting = true;
        if (!document.hidden && (poll || failed || partial || changedAt > start - 1000 * pace.age)) void run();
      };
      const pause = Math.max(1000 * (failed ? 5 : seconds), 1000 * pace.pause, 5 * (performance.now() - start));
      maxAge = Math.floor(pause / 1000); // so no answer is older than the one before it
      timer = setTimeout(wake, pause);
    };
    void run();
    const changed = () => {
      changedAt = performance.now();
      if (resting) void run();
    };
    const stops = [changes.subscribe(changed), edits.subscribe(() => setReloads((n) => n + 1))];
    return () => {
      abort.abort();
      clearTimeout(timer);
      for (const stop of stops) stop();
    };
  }, [key, every, poll, reloads]);

  return { ...(state.key === key && state), reload: () => setReloads((n) => n + 1) };
}

/** Reads a route of the API, and keeps the answer current. Null parameters load nothing. */
export function useQuery<P extends Path<"get">>(path: P, params: Arguments<P> | null, options?: Options): Query<Answer<P>> {
  const url = params && address(path, params);
  return useLoad(url, (signal) => request<Answer<P>>(url ?? "", { signal }), options);
}
