import "uplot/dist/uPlot.min.css";
import "@xterm/xterm/css/xterm.css";
import "./style.css";
import { Component, render, type ComponentChildren } from "preact";
import { useEffect, useReducer, useRef, useState } from "preact/hooks";
import { ask, Failure, failureOf, session, usePoll, type Told as Polled } from "./api";
import { Events } from "./events";
import { Frameworks, OneFramework } from "./frameworks";
import { Jobs, OneJob } from "./jobs";
import { Lending } from "./lending";
import { Network, NodeNetwork, type NetworkStatus } from "./network";
import { OneNode } from "./node";
import { Nodes } from "./nodes";
import { Offers } from "./offers";
import { Overview } from "./overview";
import { Clock, Problem } from "./parts";
import { Quorum } from "./quorum";
import { OneRole, Roles } from "./roles";
import { to, useRoute } from "./route";
import { Search } from "./search";
import { OneService } from "./service";
import { Services } from "./services";
import { OneTask } from "./task";
import { Tasks } from "./tasks";
import type { Overview as Told } from "./things";

const places: [path: string, title: string, also?: string[]][] = [
  ["", "Overview"],
  ["tasks", "Tasks", ["task", "ended"]],
  ["services", "Services", ["service"]],
  ["jobs", "Jobs", ["job"]],
  ["nodes", "Nodes", ["node"]],
  ["network", "Network"],
  ["frameworks", "Frameworks", ["framework"]],
  ["roles", "Roles", ["role"]],
  ["offers", "Offers"],
  ["events", "Events"],
  ["quorum", "Quorum"],
  ["lending", "Oversubscription"],
];

function view([what = "", a = "", b = "", ...more]: string[], overview: Polled<Told>): ComponentChildren {
  switch (what) {
    case "":
      return <Overview told={overview} />;
    case "tasks":
      return <Tasks ended={false} />;
    case "ended":
      return <Tasks ended />;
    case "task":
      return <OneTask key={a + b} framework={a} id={b} />;
    case "services":
      return <Services />;
    case "service":
      return <OneService id={["", a, b, ...more].filter((part, i) => !i || part).join("/")} />;
    case "jobs":
      return <Jobs />;
    case "job":
      return <OneJob id={a} />;
    case "nodes":
      return <Nodes />;
    case "node":
      return <OneNode key={a} id={a} />;
    case "network":
      return a ? <NodeNetwork key={a} id={a} /> : <Network />;
    case "frameworks":
      return <Frameworks />;
    case "framework":
      return <OneFramework key={a} id={a} />;
    case "roles":
      return <Roles />;
    case "role":
      return <OneRole key={a} name={a} />;
    case "offers":
      return <Offers />;
    case "events":
      return <Events />;
    case "quorum":
      return <Quorum />;
    case "lending":
      return <Lending />;
  }
  return (
    <p class="none">
      Page not found. <a href="#/">Go to the overview</a>
    </p>
  );
}

function App() {
  const { path } = useRoute();
  const [, again] = useReducer((n: number) => n + 1, 0);
  const overview = usePoll<Told>(session.wanted ? null : "muster/v1/browse/overview", path.length ? 5000 : 2000);
  session.changed = () => again(0);
  const address = path.join("/");
  useEffect(() => {
    const name = path.at(-1);
    document.title = name ? `${name} · muster` : "muster";
    scrollTo(0, 0);
  }, [address]);
  if (session.wanted) return <LogIn />;
  return (
    <>
      <a class="skip" href="#main" onClick={e => (e.preventDefault(), document.getElementById("main")?.focus())}>
        Skip to content
      </a>
      <Top path={path} overview={overview} />
      <main id="main" tabIndex={-1}>
        <Guard key={address}>{view(path, overview)}</Guard>
      </main>
    </>
  );
}

/** Guard is an error boundary that keeps an exception in one view from breaking the rest of the UI. */
class Guard extends Component<{ children: ComponentChildren }, { broken?: string }> {
  static getDerivedStateFromError(e: unknown) {
    return { broken: String(e) };
  }
  override render() {
    return this.state.broken ? <p class="problem">This view failed because of a bug in the web UI: {this.state.broken}</p> : this.props.children;
  }
}

/** useAny reports whether a list has ever been non-empty. It stops polling once that is true. */
function useAny(list: string): boolean {
  const [any, found] = useState(false);
  const { value } = usePoll<{ total: number }>(any ? null : `muster/v1/browse/${list}?limit=0`, 10_000);
  const some = value !== undefined && value.total > 0;
  useEffect(() => {
    if (some) found(true);
  }, [some]);
  return any || some;
}

function Top({ path, overview: { value: o, failure } }: { path: string[]; overview: Polled<Told> }) {
  const here = path[0] ?? "";
  const { value: network } = usePoll<NetworkStatus>("muster/v1/network?peers=none", 60_000);
  const used: Record<string, boolean> = {
    services: useAny("services"),
    jobs: useAny("jobs"),
    network: !!network && (network.enabled || network.map.nodes > 0),
  };
  const wrong = o?.trouble.filter(t => t.level !== "info").length ?? 0;
  return (
    <>
      <header class="top">
        <a class="brand" href="#/">
          muster <b>{o?.cluster}</b>
        </a>
        <nav aria-label="Views">
          {places.filter(([place, , also]) => used[place] !== false || here === place || also?.includes(here)).map(([place, title, also]) => (
            <a href={to([place].filter(Boolean))} aria-current={here === place || also?.includes(here) ? "page" : undefined}>
              {title}
              {place === "" && wrong > 0 && (
                <span class="badge" title={`Problems: ${wrong}`}>
                  {wrong}
                </span>
              )}
            </a>
          ))}
        </nav>
        <Search />
        <span class="who">
          {o?.self && <span title="The node that serves this page">{o.self}</span>}
          {session.principal && <button onClick={() => session.end()}>Log out {session.principal}</button>}
        </span>
      </header>
      {(failure || o?.old) && (
        <div class="banner" role="alert">
          {failure ? (
            failure.message
          ) : (
            <>
              The cluster has no leader. Tasks keep running. Showing data from <Clock at={o!.old!} />. <a href="#/quorum">View the quorum</a>
            </>
          )}
        </div>
      )}
    </>
  );
}

function LogIn() {
  const [failure, fail] = useState<Failure>();
  const first = useRef<HTMLInputElement>(null);
  useEffect(() => first.current?.focus(), []); // autofocus works only on page load
  const submit = async (e: SubmitEvent) => {
    e.preventDefault();
    const form = new FormData(e.currentTarget as HTMLFormElement);
    session.begin(String(form.get("principal")), String(form.get("secret")));
    try {
      await ask("muster/v1/clock"); // /version needs no credentials, so it cannot verify them
      session.wanted = false;
      session.changed();
    } catch (e) {
      const f = failureOf(e);
      fail(f.status === 401 ? new Failure(401, "Invalid principal or secret.") : f);
    }
  };
  return (
    <main class="login">
      <h1>muster</h1>
      <form onSubmit={submit}>
        <label>
          Principal
          <input name="principal" autocomplete="username" ref={first} required />
        </label>
        <label>
          Secret
          <input name="secret" type="password" autocomplete="current-password" required />
        </label>
        <Problem failure={failure} />
        <button>Log in</button>
      </form>
    </main>
  );
}

render(<App />, document.body);
