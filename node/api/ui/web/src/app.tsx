import "uplot/dist/uPlot.min.css";
import "@xterm/xterm/css/xterm.css";
import "./style.css";
import { Component, render, type ComponentChildren } from "preact";
import { useEffect, useReducer, useRef } from "preact/hooks";
import { session, usePoll } from "./api";
import { keepDraftsOf } from "./drafts";
import { Events } from "./events";
import { Nodes } from "./fleet/nodes";
import { Rollouts } from "./fleet/rollouts";
import { taskName } from "./format";
import { Frameworks, OneFramework } from "./frameworks";
import { useOutdated, type Outdated } from "./freshness";
import { IdentityContext, SignIn, useIdentity, type Identity } from "./identity";
import { IngressLogin, ingressLoginPage } from "./ingresslogin";
import { Navigation } from "./navigation";
import { Network, NodeNetwork } from "./network";
import { OneNode } from "./node";
import { Offers } from "./offers";
import { Oversubscription } from "./oversubscription";
import { Overview } from "./overview";
import { Clock, Pending } from "./parts";
import { useHealth, type Health } from "./problems";
import { OneProject } from "./projects/project";
import { Projects } from "./projects/projects";
import { Quorum } from "./quorum";
import { Groups } from "./groups";
import { OneRole, Roles } from "./roles";
import { useRoute } from "./route";
import { Savings } from "./savings";
import { Secrets } from "./secrets";
import { Sites } from "./sites";
import { finishSingleSignOn } from "./sso";
import { OneTask } from "./task";
import { Tasks } from "./tasks";
import { AuditLog, Users } from "./users";
import { Create } from "./workloads/editor";
import { OneJob } from "./workloads/job";
import { Jobs } from "./workloads/jobs";
import { job, service } from "./workloads/kinds";
import { OneService } from "./workloads/service";
import { Services } from "./workloads/services";
import { Volumes } from "./workloads/volumes";

function view([page = "", ...rest]: string[], health: Health): ComponentChildren {
  const [a = "", b = ""] = rest;
  switch (page) {
    case "":
      return <Overview health={health} />;
    case "projects":
      return <Projects />;
    case "project":
      return <OneProject name={rest.join("/")} />;
    case "services":
      return <Services />;
    case "service":
      return <OneService id={"/" + rest.join("/")} />;
    case "new-service":
      return <Create kind={service} />;
    case "jobs":
      return <Jobs />;
    case "job":
      return <OneJob id={a} />;
    case "new-job":
      return <Create kind={job} />;
    case "groups":
      return <Groups />;
    case "savings":
      return <Savings />;
    case "volumes":
      return <Volumes />;
    case "secrets":
      return <Secrets />;
    case "nodes":
      return <Nodes />;
    case "node":
      return <OneNode id={a} />;
    case "rollouts":
      return <Rollouts />;
    case "sites":
      return <Sites />;
    case "network":
      return a ? <NodeNetwork id={a} /> : <Network />;
    case "tasks":
      return <Tasks ended={false} />;
    case "ended":
      return <Tasks ended />;
    case "task":
      return <OneTask framework={a} id={b} />;
    case "events":
      return <Events />;
    case "users":
      return <Users />;
    case "audit":
      return <AuditLog />;
    case "frameworks":
      return <Frameworks />;
    case "framework":
      return <OneFramework id={a} />;
    case "roles":
      return <Roles />;
    case "role":
      return <OneRole name={a} />;
    case "offers":
      return <Offers />;
    case "quorum":
      return <Quorum />;
    case "oversubscription":
      return <Oversubscription />;
  }
  return (
    <p class="none">
      Page not found. <a href="#/">Go to the overview</a>
    </p>
  );
}

function App() {
  const [, update] = useReducer((n: number) => n + 1, 0);
  session.changed = () => update(0);
  const { path, query } = useRoute();
  if (session.wanted) return <SignIn />;
  return path[0] === ingressLoginPage ? <IngressLogin query={query} /> : <SignedIn />;
}

function SignedIn() {
  const { value, failure } = usePoll<Identity>("muster/v1/whoami", 10_000);
  if (!value)
    return (
      <main class="login">
        <Pending failure={failure} />
      </main>
    );
  // One name can stand for several users, because single sign-on lets a person choose a group.
  const user = JSON.stringify([value.name, value.group]);
  keepDraftsOf(user);
  return (
    <IdentityContext.Provider value={value}>
      <Page key={user} />
    </IdentityContext.Provider>
  );
}

function Page() {
  const { path } = useRoute();
  const health = useHealth(useIdentity().may.viewCluster ?? false, path.length ? 5000 : 2000);
  const main = useRef<HTMLElement>(null);
  const address = path.join("/");
  const previous = useRef(address);
  useEffect(() => {
    const below = path.slice(1).join("/");
    const name = path[0] === "service" ? "/" + below : path[0] === "project" ? below : path.at(-1);
    document.title = name ? `${taskName(name)} · muster` : "muster";
    scrollTo(0, 0);
    if (previous.current !== address) main.current?.focus({ preventScroll: true }); // screen readers start at the new page
    previous.current = address;
    return () => void (document.title = "muster");
  }, [address]);
  const { value: overview } = health.cluster;
  const outdated = useOutdated();
  return (
    <>
      <a class="skip" href="#main" onClick={e => (e.preventDefault(), main.current?.focus())}>
        Skip to content
      </a>
      <Navigation page={path[0] ?? ""} overview={overview} problems={health.count} />
      <main id="main" class={outdated && "outdated"} tabIndex={-1} ref={main}>
        <Banner cluster={health.cluster} outdated={outdated} />
        <Guard key={address}>{view(path, health)}</Guard>
      </main>
    </>
  );
}

/** Banner says why the page does not show the cluster's current state. */
function Banner({ cluster: { value, failure }, outdated }: { cluster: Health["cluster"]; outdated: Outdated | undefined }) {
  const leaderless = !failure && value?.old;
  if (!leaderless && !outdated && !failure) return null;
  return (
    <p class="reason bad banner" role="alert">
      {leaderless ? (
        <>
          The cluster has no leader. Tasks keep running. Showing data from <Clock at={leaderless} />.{" "}
          <a href="#/quorum">View the quorum</a>
        </>
      ) : outdated ? (
        <>
          Data on this page is out of date since <Clock at={outdated.since} />. {outdated.reason}
        </>
      ) : (
        failure?.message
      )}
    </p>
  );
}

/** Guard is an error boundary that keeps an exception in one view from breaking the rest of the UI. */
class Guard extends Component<{ children: ComponentChildren }, { broken?: string }> {
  static getDerivedStateFromError(e: unknown) {
    return { broken: String(e) };
  }
  override render() {
    return this.state.broken ? (
      <p class="problem">This view failed because of a bug in the web UI: {this.state.broken}</p>
    ) : (
      this.props.children
    );
  }
}

void finishSingleSignOn().then(() => render(<App />, document.body));
