// Framework views, including the explanation of why a framework receives no offers.
import { useEffect, useState } from "preact/hooks";
import { request, Failure, failureOf, useRows } from "./api";
import { megabytes, number, plural, span } from "./format";
import { List, type Column } from "./list";
import { OfferList } from "./offers";
import { AgentLink } from "./nodename";
import { Ago, Fact, Facts, FrameworkLink, Loading, Problem, RoleLink, Section, State } from "./parts";
import { to, useRoute } from "./route";
import { TaskList } from "./tasks";
import type { FrameworkRow, Resource } from "./types";

const columns: Column<FrameworkRow>[] = [
  { title: "Framework", sort: "name", cell: f => <FrameworkLink id={f.id} name={f.name} /> },
  { title: "State", sort: "state", cell: f => <State of={f.state} /> },
  { title: "Since", sort: "since", figures: true, minor: true, cell: f => <Ago at={f.since} /> },
  { title: "Roles", sort: "role", cell: f => f.roles.map(r => <RoleLink name={r} />) },
  { title: "Tasks", sort: "tasks", figures: true, cell: f => number(f.tasks) },
  { title: "Offers", sort: "offers", figures: true, minor: true, cell: f => number(f.offers) },
  { title: "CPUs", sort: "cpus", figures: true, cell: f => number(f.allocated.cpus) },
  { title: "Memory", sort: "mem", figures: true, cell: f => megabytes(f.allocated.mem) },
  { title: "Principal", minor: true, has: f => f.principal, cell: f => f.principal },
];

const keyOf = (f: FrameworkRow) => f.id;

export function FrameworkList(p: { plain?: boolean; query?: Record<string, string | undefined> }) {
  return (
    <List<FrameworkRow>
      what="frameworks"
      caption="Frameworks"
      columns={columns}
      keyOf={keyOf}
      none="No framework is connected. Connect one, or try: muster run -- echo hello"
      {...p}
    />
  );
}

export function Frameworks() {
  const { query } = useRoute();
  return (
    <>
      <h1>Frameworks</h1>
      <FrameworkList query={{ role: query.get("role") ?? undefined }} />
    </>
  );
}

export function OneFramework({ id }: { id: string }) {
  const { value, failure } = useRows<FrameworkRow>("frameworks", { id });
  const f = value?.rows[0];
  if (!value) return failure ? <Problem failure={failure} /> : <Loading />;
  if (!f) return <p class="none">Framework not found. It may have been removed from the history.</p>;
  const over = f.state === "completed";
  return (
    <>
      <div class="title">
        <h1>{f.name}</h1>
        <State of={f.state} />
        <span class="dim">
          for <Ago at={f.since} />
        </span>
      </div>
      <Problem failure={failure} />
      <Facts>
        <Fact name="Roles">
          {f.roles.map(r => (
            <RoleLink name={r} />
          ))}
        </Fact>
        <Fact name="Allocated">
          {number(f.allocated.cpus)} CPUs, {megabytes(f.allocated.mem)}
        </Fact>
        <Fact name="Tasks">
          {number(f.tasks)}, <a href={to(["ended"], { framework: f.id })}>view finished tasks</a>
        </Fact>
        <Fact name="Principal">{f.principal}</Fact>
        <Fact name="User">{f.user}</Fact>
        <Fact name="Host">{f.hostname}</Fact>
        <Fact name="Web UI">{f.webui && /^https?:\/\//.test(f.webui) && <a href={f.webui}>{f.webui}</a>}</Fact>
        <Fact name="Failover timeout">{!!f.failover_timeout && span(f.failover_timeout)}</Fact>
        <Fact name="ID">
          <code>{f.id}</code>
        </Fact>
      </Facts>
      {!over && <Why framework={f.id} />}
      {f.offers > 0 && (
        <Section title="Offers">
          <OfferList plain without="Framework" limit={20} query={{ framework: f.id }} />
        </Section>
      )}
      <Section title="Tasks">
        <TaskList plain without="Framework" query={{ framework: f.id }} none="No running tasks." />
      </Section>
      <Section title="Finished tasks">
        <TaskList
          plain
          without="Framework"
          limit={20}
          query={{ framework: f.id, ended: "1" }}
          none="No recently finished tasks."
        />
      </Section>
    </>
  );
}

interface Explanation {
  agents?: number;
  awaited_agents?: number;
  roles?: {
    role: string;
    verdict?: string;
    outstanding?: { offers?: number; oldest_seconds?: number };
    findings?: {
      reason: string;
      detail?: string;
      agents?: number;
      ends_seconds?: number;
      examples?: { agent_id: string; hostname: string; available?: Resource[] }[];
    }[];
    holders?: { framework_id: string; name: string; role: string; agents?: number; resources?: Resource[] }[];
  }[];
}

const texts = (list: Resource[] = []) =>
  list
    .filter(r => r.scalar && r.scalar.value > 0)
    .map(r =>
      r.name === "mem" || r.name === "disk"
        ? `${megabytes(r.scalar!.value)} ${r.name === "disk" ? "disk" : ""}`.trim()
        : `${number(r.scalar!.value)} ${r.name}`,
    )
    .join(", ");

/** Why explains why a framework receives no offers. It does not poll, because the query is costly for the leader. */
function Why({ framework }: { framework: string }) {
  const [result, setResult] = useState<Explanation>();
  const [failure, fail] = useState<Failure>();
  const [turn, again] = useState(0);
  useEffect(() => {
    const stop = new AbortController();
    let timer = 0;
    request(`muster/v1/explain?${new URLSearchParams({ framework })}`, { signal: stop.signal })
      .then(async r => {
        setResult((await r.json()) as Explanation);
        fail(undefined);
      })
      .catch(e => {
        if (stop.signal.aborted) return;
        const failure = failureOf(e);
        fail(failure);
        if (failure.status === 429 || failure.status === 503) timer = setTimeout(again, 3000, (n: number) => n + 1); // the leader is busy, or there is no leader
      });
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [framework, turn]);
  return (
    <Section
      title="Why it is not receiving more offers"
      aside={<button onClick={() => again(n => n + 1)}>Refresh</button>}
    >
      <Problem failure={failure} />
      {result?.roles?.map(r => (
        <div class="explained" key={r.role}>
          <p>
            <RoleLink name={r.role} /> {r.verdict}
          </p>
          <ul>
            {r.findings?.map(f => (
              <li key={f.reason + f.detail}>
                <b>{f.reason}</b> {f.detail}
                {!!f.agents && <span class="dim"> · {plural(f.agents, "node")}</span>}
                {!!f.ends_seconds && <span class="dim"> · expires in {span(f.ends_seconds)}</span>}
                {f.examples?.slice(0, 3).map(e => (
                  <span class="example">
                    {" "}
                    <AgentLink id={e.agent_id} host={e.hostname} /> <span class="dim">{texts(e.available)}</span>
                  </span>
                ))}
              </li>
            ))}
            {r.holders?.map(h => (
              <li key={h.framework_id + h.role}>
                <FrameworkLink id={h.framework_id} name={h.name} /> has {texts(h.resources)}
                {!!h.agents && <span class="dim"> on {plural(h.agents, "node")}</span>}
              </li>
            ))}
          </ul>
        </div>
      ))}
    </Section>
  );
}
