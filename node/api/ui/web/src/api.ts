// Client for the HTTP API of the node that serves the UI.
import { useEffect, useRef, useState } from "preact/hooks";

/** Failure is a failed request. Status 0 means that there was no response. */
export class Failure extends Error {
  constructor(readonly status: number, text: string) {
    super(text);
  }
}

/** session holds the user's credentials. New tabs copy them from open tabs, so it lasts until the last tab closes. */
export const session = {
  wanted: false, // the node requires the user to sign in
  principal: sessionStorage.getItem("principal") ?? "",
  changed: () => {},
  begin(principal: string, secret: string) {
    const bytes = new TextEncoder().encode(`${principal}:${secret}`);
    sessionStorage.setItem("principal", (this.principal = principal));
    sessionStorage.setItem("credentials", "Basic " + btoa(String.fromCharCode(...bytes)));
  },
  end() {
    sessionStorage.clear();
    this.principal = "";
    this.wanted = true;
    this.changed();
  },
};

const tabs = new BroadcastChannel("session");
tabs.onmessage = ({ data }: MessageEvent<{ principal?: string; credentials?: string }>) => {
  const credentials = sessionStorage.getItem("credentials");
  if (!data.credentials) {
    if (credentials && !session.wanted) tabs.postMessage({ principal: session.principal, credentials });
  } else if (!credentials) {
    sessionStorage.setItem("principal", (session.principal = data.principal ?? ""));
    sessionStorage.setItem("credentials", data.credentials);
    session.wanted = false;
    session.changed();
  }
};

/** ask sends a request to this node, and throws a Failure unless the response has a 2xx status. */
export async function ask(path: string, init: RequestInit = {}): Promise<Response> {
  const headers = new Headers(init.headers);
  const credentials = sessionStorage.getItem("credentials");
  if (credentials) headers.set("Authorization", credentials);
  let answer: Response;
  try {
    // Without "omit", the browser would show its own login prompt.
    answer = await fetch(path, { ...init, headers, credentials: "omit", cache: "no-store" });
  } catch (e) {
    if (init.signal?.aborted) throw e;
    throw new Failure(0, "This node is not responding. Its daemon may be restarting, or the network is down.");
  }
  if (answer.status === 401) {
    if (!credentials) tabs.postMessage({});
    session.wanted = true;
    session.changed();
  }
  if (!answer.ok) throw new Failure(answer.status, reasonOf((await answer.text()).trim()) || answer.statusText);
  return answer;
}

/** reasonOf extracts the message from an error body, which is plain text, or JSON in the service and job APIs. */
function reasonOf(text: string): string {
  try {
    const { message, details } = JSON.parse(text) as { message?: string; details?: unknown };
    const fields = Array.isArray(details) ? details.map((d: { path: string; errors: string[] }) => `${d.path}: ${d.errors.join("; ")}`) : [];
    return message ? [message, ...fields].join(". ") : text;
  } catch {
    return text;
  }
}

export async function send(method: "POST" | "PUT" | "DELETE", path: string, body?: unknown): Promise<Response> {
  return ask(path, { method, headers: { "Content-Type": "application/json", Accept: "application/json" }, body: JSON.stringify(body) });
}

/** ofAgent returns the URL of an agent's API, proxied by this node. */
export const ofAgent = (agent: string, path: string) => `muster/v1/agents/${encodeURIComponent(agent)}/${path}`;

/** repeat runs work immediately and then periodically while the page is visible. It returns a stop function. */
export function repeat(work: (signal: AbortSignal) => Promise<void>, every: number): () => void {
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
  void turn();
  return () => {
    stop.abort();
    clearTimeout(timer);
    document.removeEventListener("visibilitychange", turn);
  };
}

export interface Told<T> {
  value?: T; // latest successful response; retained after a failure
  failure?: Failure;
}

/** usePoll polls path. A response that equals the previous one does not cause a render. */
export function usePoll<T>(path: string | null, every = 2000): Told<T> {
  const [told, set] = useState<Told<T> & { path?: string }>({});
  const last = useRef("");
  useEffect(() => {
    if (path === null) return;
    last.current = "";
    return repeat(async signal => {
      try {
        const text = await (await ask(path, { signal })).text();
        if (text === last.current) return;
        last.current = text;
        set({ path, value: JSON.parse(text) as T });
      } catch (e) {
        if (signal.aborted) return;
        last.current = "";
        set(before => ({ ...(before.path === path ? before : { path }), failure: failureOf(e) }));
      }
    }, every);
  }, [path, every]);
  return told.path === path ? told : {};
}

export const failureOf = (e: unknown) => (e instanceof Failure ? e : new Failure(0, String(e)));

export interface Rows<R> {
  total: number;
  matched: number;
  states?: Record<string, number>;
  rows: R[];
}

/** useRows polls a list. The server sends only new or changed rows, and unchanged rows keep their identity. */
export function useRows<R extends { mark?: string }>(what: string, query: Record<string, string | undefined>, every = 2000): Told<Rows<R>> & { stale: boolean } {
  const asked = new URLSearchParams(Object.entries(query).filter((e): e is [string, string] => !!e[1])).toString();
  const [told, set] = useState<Told<Rows<R>> & { asked?: string }>({});
  const rows = useRef<R[]>([]);
  useEffect(
    () =>
      repeat(async signal => {
        try {
          const have = rows.current.map(r => r.mark).join(".");
          const answer = (await (await ask(`muster/v1/browse/${what}?${asked}${have && "&have=" + have}`, { signal })).json()) as Rows<R | number>;
          const next = answer.rows.map(r => (typeof r === "number" ? rows.current[r]! : r));
          const same = next.length === rows.current.length && next.every((r, i) => r === rows.current[i]);
          if (!same) rows.current = next;
          set(before => {
            const was = before.value;
            if (same && was && !before.failure && before.asked === asked && was.total === answer.total && was.matched === answer.matched && JSON.stringify(was.states) === JSON.stringify(answer.states)) return before;
            return { asked, value: { ...answer, rows: rows.current } };
          });
        } catch (e) {
          if (!signal.aborted) set(before => ({ ...before, failure: failureOf(e) }));
        }
      }, every),
    [what, asked, every],
  );
  return { ...told, stale: told.asked !== asked };
}
