import { Store } from "./store";

/** Counts the occasions on which the database may have changed. */
export const changes = new Store(0);

/** Whether the server's event stream is open. */
export const connected = new Store(false);

const pollSeconds = 5;

/** Even with the stream, data is read this often, because some of it changes with time alone. */
const refreshSeconds = 30;

/**
 * Follows the server's events until the returned function is called, and polls while the stream is down. A tab in the
 * background does neither: browsers allow only six connections to a server.
 */
export function watchChanges(): () => void {
  let source: EventSource | undefined;
  let last = Date.now();
  const changed = () => {
    last = Date.now();
    changes.set(changes.value + 1);
  };
  const connect = () => {
    source?.close();
    connected.set(false);
    if (document.hidden) return;
    source = new EventSource("api/v1/events");
    source.onopen = () => connected.set(true);
    source.onerror = () => connected.set(false);
    source.addEventListener("change", changed);
  };
  const timer = setInterval(() => {
    if (document.hidden) return;
    if (!connected.value || Date.now() - last >= 1000 * refreshSeconds) changed();
    if (source?.readyState === EventSource.CLOSED) connect();
  }, 1000 * pollSeconds);
  const onVisibility = () => {
    connect();
    if (!document.hidden) changed();
  };
  document.addEventListener("visibilitychange", onVisibility);
  connect();
  return () => {
    document.removeEventListener("visibilitychange", onVisibility);
    clearInterval(timer);
    source?.close();
  };
}
