// Client for the HTTP API of the node that serves the UI.
import { useEffect, useRef, useState } from "preact/hooks";
import { drafts } from "./drafts";
import { Freshness } from "./freshness";

/** Failure is a failed request. Status 0 means that there was no response. */
export class Failure extends Error {
  constructor(
    readonly status: number,
    text: string,
    readonly fields: FieldError[] = [],
  ) {
    super(text);
  }
}

/** FieldError describes an invalid field of a definition. */
export interface FieldError {
  path: string;
  errors: string[];
  line?: number;
}

/** session holds the user's credentials. New tabs copy them from open tabs, so it lasts until the last tab closes. */
export const session = {
  wanted: false, // the node requires the user to sign in
  changed: () => {},
  active: () => sessionStorage.getItem("credentials") !== null,
  /** begin stores a password, or an API token if name is empty. */
  begin(name: string, secret: string) {
    const bytes = new TextEncoder().encode(`${name}:${secret}`);
    const isToken = !name && /^[!-~]+$/.test(secret); // a header cannot hold other characters
    sessionStorage.setItem(
      "credentials",
      isToken ? "Bearer " + secret : "Basic " + btoa(String.fromCharCode(...bytes)),
    );
  },
  end() {
    sessionStorage.clear();
    drafts.clear();
    this.wanted = true;
    this.changed();
  },
};

const tabs = new BroadcastChannel("session");
tabs.onmessage = ({ data }: MessageEvent<{ credentials?: string; end?: boolean }>) => {
  const credentials = sessionStorage.getItem("credentials");
  if (data.end) {
    if (credentials || session.wanted) session.end();
  } else if (!data.credentials) {
    if (credentials && !session.wanted) tabs.postMessage({ credentials });
  } else if (!credentials) {
    sessionStorage.setItem("credentials", data.credentials);
    session.wanted = false;
    session.changed();
  }
};

/** signOut ends the session in all tabs. Otherwise this tab would copy the credentials from another one again. */
export function signOut() {
  tabs.postMessage({ end: true });
  session.end();
}

/** request sends a request to this node, and throws a Failure unless the response has a 2xx status. */
export async function request(path: string, init: RequestInit = {}): Promise<Response> {
  const headers = new Headers(init.headers);
  const credentials = sessionStorage.getItem("credentials");
  if (credentials) headers.set("Authorization", credentials);
  let response: Response;
  try {
    // Without "omit", the browser would show its own login prompt.
    response = await fetch(path, { ...init, headers, credentials: "omit", cache: "no-store" });
  } catch (e) {
    if (init.signal?.aborted) throw e;
    throw new Failure(0, "This node is not responding. Its daemon may be restarting, or the network is down.");
  }
  // A late response to the previous user's request must not end the next user's session.
  if (response.status === 401 && credentials === sessionStorage.getItem("credentials")) {
    if (credentials) sessionStorage.removeItem("credentials");
    else tabs.postMessage({});
    session.wanted = true;
    session.changed();
  }
  if (!response.ok) throw parseFailure(response.status, (await response.text()).trim() || response.statusText);
  return response;
}

/** parseFailure parses an error body, which is plain text, or JSON in the service and job APIs. */
function parseFailure(status: number, text: string): Failure {
  try {
    const { message, details } = JSON.parse(text) as { message?: string; details?: unknown };
    const fields = Array.isArray(details) ? (details as FieldError[]) : [];
    return new Failure(
      status,
      [message || text, ...fields.map(f => `${f.path}: ${f.errors.join("; ")}`)].join(". "),
      fields,
    );
  } catch {
    return new Failure(status, text);
  }
}

/** url adds the non-empty parameters to a path. */
export function url(path: string, query: Record<string, string | number | undefined>): string {
  const params = Object.entries(query).filter(([, value]) => value !== undefined && value !== "");
  return `${path}?${new URLSearchParams(params.map(([name, value]) => [name, String(value)]))}`;
}

export async function get<T>(path: string, signal?: AbortSignal): Promise<T> {
  return (await request(path, signal ? { signal } : {})).json() as Promise<T>;
}

export async function send(method: "POST" | "PUT" | "PATCH" | "DELETE", path: string, body?: unknown): Promise<Response> {
  return request(path, {
    method,
    headers: { "Content-Type": "application/json", Accept: "application/json" },
    body: JSON.stringify(body),
  });
}

/** refresh makes all views poll immediately, so that they show the effect of a change. */
export const refresh = () => document.dispatchEvent(new Event("refresh"));

/** agentURL returns the URL of an agent's API, proxied by this node. */
export const agentURL = (agent: string, path: string) => `muster/v1/agents/${encodeURIComponent(agent)}/${path}`;

/** repeat runs work immediately and then periodically while the page is visible. It returns a stop function. */
function repeat(work: (signal: AbortSignal) => Promise<void>, every: number): () => void {
  const stop = new AbortController();
  let timer = 0;
  let busy = false;
  const turn = async () => {
    clearTimeout(timer);
    if (busy || document.hidden) return;
    busy = true;
    try {
      await work(stop.signal);
    } finally {
      busy = false;
      if (!stop.signal.aborted) timer = setTimeout(turn, every);
    }
  };
  document.addEventListener("visibilitychange", turn);
  document.addEventListener("refresh", turn);
  void turn();
  return () => {
    stop.abort();
    clearTimeout(timer);
    document.removeEventListener("visibilitychange", turn);
    document.removeEventListener("refresh", turn);
  };
}

export interface Polled<T> {
  value?: T; // latest successful response; retained after a failure
  failure?: Failure;
}

/** never is the polling interval for data that does not change. */
export const never = 2 ** 30;

/** unresponsive is the reason that is shown if a response is overdue. */
export const unresponsive = "The cluster is not responding, or the network is down.";

const overdueAfter = 8000; // milliseconds; a node waits 5 s for a leader before it responds
const pollTimeout = 30_000; // a slow response is awaited for this long

/**
 * useLoaded calls load periodically, and whenever key or version changes. load gets the previous value, and returns it
 * if nothing has changed. The result keeps the key that it was loaded for. If it cannot be refreshed, the page says so.
 */
export function useLoaded<T>(
  key: string | null,
  load: (signal: AbortSignal, previous: T | undefined) => Promise<T>,
  every: number,
  version = "",
): Polled<T> & { key?: string } {
  const [result, set] = useState<Polled<T> & { key?: string }>({});
  const latest = useRef(result);
  useEffect(() => {
    if (key === null) return;
    const freshness = new Freshness();
    if (latest.current.key === key && latest.current.value !== undefined) freshness.confirm();

    const stop = repeat(async signal => {
      const before = latest.current;
      const overdue = setTimeout(() => freshness.expire(unresponsive), overdueAfter);
      const limit = AbortSignal.any([signal, AbortSignal.timeout(pollTimeout)]);
      try {
        const value = await load(limit, before.value);
        if (signal.aborted) return;
        freshness.confirm();
        if (value !== before.value || before.failure || before.key !== key) latest.current = { key, value };
      } catch (e) {
        if (signal.aborted) return;
        const failure = limit.aborted ? new Failure(0, unresponsive) : failureOf(e);
        if (isTransient(failure)) freshness.expire(failure.message);
        else freshness.release(); // a rejection is current information, which the view shows
        latest.current = before.key === key ? { ...before, failure } : { key, failure };
      } finally {
        clearTimeout(overdue);
      }
      set(latest.current);
    }, every);
    return () => {
      stop();
      freshness.release();
    };
  }, [key, every, version]);
  return result;
}

/** isTransient reports whether the same request may succeed later. */
export const isTransient = ({ status }: Failure) => status === 0 || status === 429 || status >= 500;

/** usePoll polls path. A response that equals the previous one does not cause a render. */
export function usePoll<T>(path: string | null, every = 2000, parse: (text: string) => T = JSON.parse): Polled<T> {
  const load = async (signal: AbortSignal, previous?: { text: string; parsed: T }) => {
    const text = await (await request(path!, { signal })).text();
    return text === previous?.text ? previous : { text, parsed: parse(text) };
  };
  const { key, value, failure } = useLoaded(path, load, every);
  return key === path ? { ...(value && { value: value.parsed }), ...(failure && { failure }) } : {};
}

/** usePollEach polls several paths, one for each node. A path whose request failed has the value undefined. */
export function usePollEach<T>(paths: string[], every: number): (T | undefined)[] | undefined {
  const [values, set] = useState<(T | undefined)[]>();
  useEffect(
    () =>
      repeat(async signal => {
        const limit = AbortSignal.any([signal, AbortSignal.timeout(8000)]);
        const all = await Promise.all(paths.map(path => get<T>(path, limit).catch(() => undefined)));
        if (!signal.aborted) set(all);
      }, every),
    [paths.join(), every],
  );
  return values;
}

export const failureOf = (e: unknown) => (e instanceof Failure ? e : new Failure(0, String(e)));

export interface Rows<R> {
  total: number;
  matched: number;
  states?: Record<string, number>;
  healths?: Record<string, number>; // only in the node table
  warning?: string;
  rows: R[];
}

/** useRows polls a list. The server sends only new or changed rows, and unchanged rows keep their identity. */
export function useRows<R extends { mark?: string }>(
  what: string,
  query: Record<string, string | undefined>,
  every = 2000,
): Polled<Rows<R>> & { stale: boolean } {
  const params = new URLSearchParams(Object.entries(query).filter((e): e is [string, string] => !!e[1])).toString();
  const path = `muster/v1/browse/${what}?${params}`;
  const load = async (signal: AbortSignal, previous?: Rows<R>): Promise<Rows<R>> => {
    const known = previous?.rows ?? [];
    const have = known.map(r => r.mark).join(".");
    const response = await get<Rows<R | number>>(path + (have && "&have=" + have), signal);
    const rows = response.rows.map(r => (typeof r === "number" ? known[r]! : r));
    if (rows.length !== known.length || rows.some((r, i) => r !== known[i])) return { ...response, rows };

    const sameCounts = JSON.stringify({ ...previous, rows: [] }) === JSON.stringify({ ...response, rows: [] });
    return previous && sameCounts ? previous : { ...response, rows: known };
  };
  const { key, ...result } = useLoaded(path, load, every);
  return { ...result, stale: key !== path };
}
