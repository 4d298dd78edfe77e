import { capitalize, label } from "./format";
import { Invalid, type FieldError } from "./invalid";
import { parse } from "./json";
import { encode, type Params } from "./route";
import type { components, paths } from "./schema";
import { Store } from "./store";

// The types come from the API's OpenAPI document, so a route or field that does not exist fails the type check.
export type Schema = components["schemas"];
type Paths = { [P in keyof paths as P extends `/api/v1${infer Rest}` ? Rest : never]: paths[P] };
type Method = "get" | "post" | "put" | "patch" | "delete";
export type Path<M extends Method> = { [P in keyof Paths]: Paths[P] extends Record<M, object> ? P : never }[keyof Paths];
type JSONOf<T> = T extends { content: { "application/json": infer B } } ? B : never;
export type Answer<P extends keyof Paths, M extends Method = "get"> = Paths[P][M] extends { responses: infer R }
  ? JSONOf<R[keyof R]>
  : never;
export type Body<P extends keyof Paths, M extends Method = "post"> = Paths[P][M] extends { requestBody?: infer B } ? JSONOf<B> : never;
type Names<T> = keyof NonNullable<T>;
export type Arguments<P extends keyof Paths, M extends Method = "get"> = Paths[P][M] extends {
  parameters: { query?: infer Q; path?: infer V };
}
  ? {
      [
        N in ([NonNullable<Q>] extends [never] ? never : Names<Q>) | ([NonNullable<V>] extends [never] ? never : Names<V>)
      ]?: Params[string];
    }
  : never;

/** A failed request. The status is 0 if there was no answer. */
export class Problem extends Invalid {
  constructor(
    readonly status: number,
    message: string,
    readonly type = "",
    fields: FieldError[] = [],
  ) {
    super(message, fields);
  }
}

/** Words the answer to a failed request. The API locates an error as "body.dead_floor", which people know as "Dead floor". */
function problemOf(status: number, { detail, type, errors }: Partial<Schema["Problem"]>): Problem {
  const fields = (errors ?? []).map(({ location, message }) => ({ field: location.replace(/^(body|query|path)\.?/, ""), message }));
  const located = fields.map(({ field, message }) => (field ? `${label(field).replace(".", " ")}: ${message}` : capitalize(message)));
  const text = located.join(". ") || capitalize(detail ?? `Unexpected answer from the server (HTTP ${status}).`);
  return new Problem(status, text, type, fields);
}

/** Counts the answers that asked for credentials. */
export const refusals = new Store(0);

/** Counts the changes made from this page, after which everything is read again. */
export const edits = new Store(0);

/** The nodes of a cluster that are missing from what the page shows. */
export const missingNodes = new Store<string[]>([]);

export function refreshAll() {
  edits.set(edits.value + 1);
}

/** Returns the address of a route. Parameters that its path does not name go into the query. */
export function address(path: string, params: object = {}): string {
  const query = { ...params } as Params;
  const filled = path.replace(/\{(\w+)\}/g, (_, name: string) => {
    const value = String(query[name]);
    delete query[name];
    return encodeURIComponent(value);
  });
  return `api/v1${filled}${encode(query)}`;
}

/** What a series of reads and the server tell each other about timing, in seconds. */
export interface Pace {
  /** The age of the oldest answer that the next read accepts. */
  maxAge: number;
  /** The age of the oldest answer that it got. */
  age: number;
  /** The pause that the server asks for. */
  pause: number;
  /** The nodes that its answers lack. It is repeated until there are none. */
  missing: string[];
}

/** The pace of the reads that are sent with a signal. */
export const paces = new WeakMap<AbortSignal, Pace>();

/** The changes that can go on without a node. */
const partialChanges = /\/(plan|retry|hold|release|run-now|priority|move|pause|resume|bulks\/\d+\/cancel)$/;

/** Sends a request to an address relative to the console, and throws a Problem unless it succeeds. discard skips the body. */
export async function request<T>(url: string, init: RequestInit = {}, discard = false): Promise<T> {
  let response: Response, text: string;
  const pace = init.signal && !init.method ? paces.get(init.signal) : undefined;
  const headers = new Headers(init.headers);
  if (pace?.maxAge) headers.set("Cache-Control", `max-age=${pace.maxAge}`);
  // An answer may lack nodes only if the page says so. Downloads and most changes need all of them.
  const partial = init.method ? partialChanges.test(url) : !discard;
  if (pace || (partial && missingNodes.value.length > 0)) headers.set("Coppice-Accept-Partial", "true");
  try {
    response = await fetch(url, { ...init, headers });
    if (discard && response.ok) return (await response.body?.cancel()) as T;
    text = await response.text();
  } catch {
    const unknown = init.method ? " If this was a change, check whether it was applied before you repeat it." : "";
    throw new Problem(0, `The server did not answer.${unknown}`);
  }
  if (pace) {
    pace.age = Math.max(pace.age, Number(response.headers.get("Age")) || 0);
    pace.pause = Math.max(pace.pause, Number(response.headers.get("Coppice-Refresh-After")) || 0);
    pace.missing.push(...(response.headers.get("Coppice-Missing-Nodes")?.split(", ") ?? []));
  }
  const json = /\bjson\b/.test(response.headers.get("Content-Type") ?? "");
  if (response.ok && (json || text === "")) return (json ? parse(text) : undefined) as T;
  if (response.status === 401) refusals.set(refusals.value + 1);
  throw problemOf(response.status, json ? (parse(text) as Schema["Problem"]) : {});
}

export function get<P extends Path<"get">>(path: P, params?: Arguments<P>, signal?: AbortSignal): Promise<Answer<P>> {
  return request(address(path, params), { signal });
}

/** Has the browser save a route's response, of any size. It is tried first, because a browser does not say why a download is refused. */
export async function download<P extends Path<"get">>(path: P, params: Arguments<P>) {
  const href = address(path, params);
  await request(href, {}, true);
  Object.assign(document.createElement("a"), { href, download: "" }).click();
}

interface SendOptions<P extends keyof Paths, M extends Method> {
  params?: Arguments<P, M>;
  headers?: Record<string, string>;
  signal?: AbortSignal;
}

/** Sends a change, or the dry run of one. */
export function send<M extends Method, P extends Path<M>>(
  method: M,
  path: P,
  body: Body<P, M> | undefined,
  options: SendOptions<P, M> = {},
) {
  return request<Answer<P, M>>(address(path, options.params), {
    method: method.toUpperCase(),
    headers: { "Content-Type": "application/json", ...options.headers },
    body: JSON.stringify(body),
    signal: options.signal,
  });
}
