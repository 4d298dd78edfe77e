import { get, Problem, refusals, request, send, type Schema } from "./api";
import { Store, useStore } from "./store";

export type Session = Schema["Session"];

/** The caller, or why there is none. It is undefined until the server has answered. */
export const session = new Store<Session | Error | undefined>(undefined);

export async function loadSession() {
  session.set(await get("/session").catch((error: Error) => error));
}

refusals.subscribe(() => {
  if (session.value && !(session.value instanceof Error)) session.set(new Problem(401, "Your session has ended."));
});

/** The tabs of a browser share one cookie, so each tells the others when it has changed. */
const tabs = new BroadcastChannel("coppice.session");
tabs.onmessage = () => void loadSession();

/** Exchanges a token for a session cookie. The page does not keep the token. */
export async function signIn(text: string) {
  const token = text.trim().replace(/^Bearer\s+/i, "");
  if (!/^[ -~]+$/.test(token)) throw new Error("That is not a token: it has characters that tokens never contain.");
  session.set(await request<Session>("api/v1/session", { method: "POST", headers: { Authorization: `Bearer ${token}` } }));
  tabs.postMessage("changed");
}

export async function signOut() {
  await send("delete", "/session", undefined);
  tabs.postMessage("changed");
  await loadSession();
}

const roles = {
  read: ["viewer", "operator", "admin"],
  operate: ["operator", "admin"],
  insert: ["producer", "admin"],
  administer: ["admin"],
};

/** Whether the caller's role has a right. This only hides controls: the API enforces roles. */
export function useCan(right: keyof typeof roles): boolean {
  const caller = useStore(session);
  return caller !== undefined && !(caller instanceof Error) && roles[right].includes(caller.role);
}

/** Whether the caller sees only some queues. */
export function useIsLimited(): boolean {
  const caller = useStore(session);
  return caller !== undefined && !(caller instanceof Error) && !!caller.queues;
}
