// Global search by name.
import { useEffect, useRef, useState } from "preact/hooks";
import { request, type Rows } from "./api";
import { taskName } from "./format";
import { tone, stateLabel } from "./parts";
import { to } from "./route";
import type { FrameworkRow, NodeRow, RoleRow, TaskRow } from "./types";

interface Hit {
  kind: string;
  name: string;
  state: string;
  href: string;
}

async function some<R>(what: string, search: string, signal: AbortSignal, as: (row: R) => Hit): Promise<Hit[]> {
  try {
    const response = await request(
      `muster/v1/browse/${what}${what.includes("?") ? "&" : "?"}${new URLSearchParams({ search, limit: "6" })}`,
      { signal },
    );
    return ((await response.json()) as Rows<R>).rows.map(as);
  } catch {
    return []; // the views report the error
  }
}

/** ofLeader searches a list that only the leader has. It times out so that a missing leader cannot block the search. */
const ofLeader = (what: string, kind: string, search: string, signal: AbortSignal) =>
  some<{ id: string; state: string; condition?: string }>(
    what,
    search,
    AbortSignal.any([signal, AbortSignal.timeout(1000)]),
    r => ({ kind, name: r.id, state: r.condition ?? r.state, href: to([kind, ...r.id.split("/").filter(Boolean)]) }),
  );

const find = (text: string, signal: AbortSignal) =>
  Promise.all([
    ofLeader("services", "service", text, signal),
    ofLeader("jobs", "job", text, signal),
    some<TaskRow>("tasks?ended=*", text, signal, t => ({
      kind: "task",
      name: taskName(t.id),
      state: t.state,
      href: to(["task", t.framework, t.id]),
    })),
    some<NodeRow>("node-table", text, signal, n => ({
      kind: "node",
      name: n.name,
      state: n.health === "unhealthy" ? n.health : n.state,
      href: to(["node", n.agent ?? n.peer!]),
    })),
    some<FrameworkRow>("frameworks", text, signal, f => ({
      kind: "framework",
      name: f.name,
      state: f.state,
      href: to(["framework", f.id]),
    })),
    some<RoleRow>("roles", text, signal, r => ({ kind: "role", name: r.name, state: "", href: to(["role", r.name]) })),
  ]).then(all => all.flat().sort((a, b) => Number(b.name === text) - Number(a.name === text)));

export function Search() {
  const [text, setText] = useState("");
  const [found, setFound] = useState<{ text: string; hits: Hit[] }>({ text: "", hits: [] });
  const hits = found.hits;
  const [at, move] = useState(0);
  const box = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const slash = (e: KeyboardEvent) => {
      if (e.key !== "/" || e.ctrlKey || e.metaKey || (e.target as Element).closest("input, textarea, dialog, select"))
        return;
      e.preventDefault();
      box.current?.focus();
      box.current?.select();
    };
    addEventListener("keydown", slash);
    return () => removeEventListener("keydown", slash);
  }, []);
  useEffect(() => {
    const stop = new AbortController();
    if (!text.trim()) {
      setFound({ text, hits: [] });
      return;
    }
    const timer = setTimeout(async () => {
      const hits = await find(text, stop.signal);
      if (stop.signal.aborted) return;
      setFound({ text, hits });
      move(0);
    }, 150);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [text]);
  const close = () => {
    setText("");
    box.current?.blur();
  };
  const go = async () => {
    const wanted = found.text === text ? hits[at] : (await find(text, new AbortController().signal))[0]; // the results may lag behind the typed text
    if (!wanted) return;
    location.hash = wanted.href;
    close();
  };
  const keys = (e: KeyboardEvent) => {
    if (e.key === "Escape") close();
    else if (e.key === "Enter") void go();
    else if (e.key === "ArrowDown" || e.key === "ArrowUp") {
      e.preventDefault();
      move((at + (e.key === "ArrowDown" ? 1 : hits.length - 1)) % Math.max(1, hits.length));
    }
  };
  return (
    <search class="search">
      <input
        ref={box}
        type="search"
        placeholder="Search"
        role="combobox"
        list={undefined}
        aria-label="Search tasks, nodes, frameworks, services, jobs and roles"
        aria-expanded={hits.length > 0}
        aria-controls="hits"
        aria-activedescendant={hits[at] ? `hit${at}` : undefined}
        autocomplete="off"
        value={text}
        onInput={e => setText(e.currentTarget.value)}
        onKeyDown={keys}
      />
      <kbd aria-hidden="true">/</kbd>
      {text.trim() && (
        <ul id="hits" role="listbox" aria-label="Search results">
          {hits.length === 0 && <li class="dim">{found.text === text ? "No results." : "…"}</li>}
          {hits.map((h, i) => (
            <li key={h.href} id={`hit${i}`} role="option" aria-selected={i === at}>
              <a href={h.href} onClick={close} tabIndex={-1}>
                <small>{h.kind}</small> {h.name}{" "}
                {h.state && <span class={`state ${tone(h.state)}`}>{stateLabel(h.state)}</span>}
              </a>
            </li>
          ))}
        </ul>
      )}
    </search>
  );
}
