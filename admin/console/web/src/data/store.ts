import { useLayoutEffect, useState } from "preact/hooks";

/** A value that components share. */
export class Store<T> {
  private readonly listeners = new Set<() => void>();
  constructor(private current: T) {}

  get value(): T {
    return this.current;
  }

  set(value: T) {
    this.current = value;
    for (const listener of [...this.listeners]) listener();
  }

  /** Calls listener after each change, until the returned function is called. */
  subscribe(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }
}

/** Returns the value of a store, and renders the component again when it changes. */
export function useStore<T>(store: Store<T>): T {
  const [, setSeen] = useState(store.value);
  useLayoutEffect(() => {
    setSeen(store.value);
    return store.subscribe(() => setSeen(store.value));
  }, [store]);
  return store.value;
}

/** Returns a store that the browser remembers and shares between tabs, unless its storage is disabled. */
function remembered(name: string, fallback: string): Store<string> {
  const key = `coppice.${name}`;
  const store = new Store(fallback);
  try {
    const read = () => {
      const value = localStorage.getItem(key) ?? fallback;
      if (value !== store.value) store.set(value);
    };
    read();
    addEventListener("storage", read);
    store.subscribe(() => localStorage.setItem(key, store.value));
  } catch {
    // The setting then lasts until the page is closed.
  }
  return store;
}

/** "system", "light" or "dark". */
export const theme = remembered("theme", "system");

/** The IANA name of the zone in which all times are shown, or "" for the browser's. */
export const timeZone = remembered("timeZone", "");

/** "on" or "off". */
export const shortcuts = remembered("shortcuts", "on");
