// Cluster overview, with problems listed first.
import type { Told as Polled } from "./api";
import { megabytes, number, plural } from "./format";
import { EventList } from "./events";
import { Ago, Loading, Meter, Problem, Section, tone, stateLabel } from "./parts";
import { to } from "./route";
import type { Overview as Told, Trouble } from "./things";

export function Overview({ told: { value: o, failure } }: { told: Polled<Told> }) {
  if (!o) return failure ? <Problem failure={failure} /> : <Loading />;
  const wrong = o.trouble.filter(t => t.level !== "info");
  const free = (which: "cpus" | "mem") => o.total[which] - o.allocated[which];
  return (
    <>
      <h1 class="visually-hidden">Overview</h1>
      <section class={`trouble ${wrong.length ? "some" : "none"}`} aria-label="Problems">
        <h2>{wrong.length ? plural(wrong.length, "problem") : o.nodes.up ? "No problems" : "No nodes yet"}</h2>
        {o.trouble.length > 0 && (
          <ul>
            {o.trouble.slice(0, 12).map(t => (
              <li key={t.kind + t.of + t.id + t.state} class={t.level}>
                <a href={where(t)}>{t.what}</a>
                <span class="why">{t.why}</span>
                <Ago at={t.since} />
              </li>
            ))}
          </ul>
        )}
        {o.trouble.length > 12 && <p class="rest">12 of {o.trouble.length}</p>}
      </section>
      <div class="tiles">
        <Amount title="CPUs" part={o.allocated.cpus} more={o.offered.cpus} whole={o.total.cpus} text={v => number(v, 1)} free={free("cpus")} />
        <Amount title="Memory" part={o.allocated.mem} more={o.offered.mem} whole={o.total.mem} text={megabytes} free={free("mem")} />
        <Counts title="Tasks" of={o.tasks} at="tasks" none="no running tasks" />
        <Counts title="Nodes" of={o.nodes} at="nodes" none="no nodes" />
        <Counts title="Frameworks" of={o.frameworks} at="frameworks" none="none connected" />
      </div>
      <Section title="Recent events" aside={<a href={to(["events"])}>All events</a>}>
        <EventList plain limit={12} />
      </Section>
    </>
  );
}

function where(t: Trouble): string {
  switch (t.kind) {
    case "node":
      return to(["node", t.id!]);
    case "nodes":
      return to(["nodes"], { state: t.state });
    case "task":
      return to(["task", t.of!, t.id!]);
    case "tasks":
      return to([["failed", "lost", "error", "dropped", "gone"].includes(t.state ?? "") ? "ended" : "tasks"], { state: t.state, framework: t.of });
    case "quorum":
      return to(["quorum"]);
    case "framework":
      return to(["framework", t.id!]);
  }
}

function Amount(p: { title: string; part: number; more: number; whole: number; free: number; text: (v: number) => string }) {
  const percent = p.whole ? Math.round((100 * p.part) / p.whole) : 0;
  return (
    <div class="tile">
      <h2>{p.title}</h2>
      <strong>{percent} %</strong>
      <Meter part={p.part} more={p.more} whole={p.whole} label={`${p.text(p.part)} of ${p.text(p.whole)} allocated, ${p.text(p.more)} offered`} />
      <p class="dim">
        {p.text(p.part)} of {p.text(p.whole)} allocated
      </p>
    </div>
  );
}

function Counts({ title, of, at, none }: { title: string; of: Record<string, number>; at: string; none: string }) {
  const states = Object.entries(of).sort((a, b) => b[1] - a[1]);
  return (
    <div class="tile">
      <h2>
        <a href={to([at])}>{title}</a>
      </h2>
      <strong>{number(states.reduce((sum, [, n]) => sum + n, 0))}</strong>
      <p class="counts">
        {states.length === 0 && <span class="dim">{none}</span>}
        {states.map(([state, n]) => (
          <a key={state} class={`state ${tone(state)}`} href={to([at], { state })}>
            {number(n)} {stateLabel(state)}
          </a>
        ))}
      </p>
    </div>
  );
}
