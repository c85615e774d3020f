// The overview: what is down and why, followed by the services and jobs.
import { useRows } from "./api";
import { EventList } from "./events";
import { abbreviate } from "./fleet/cells";
import { SilenceGroup, Silences } from "./fleet/silences";
import { megabytes, number, plural, secondsOf } from "./format";
import { useIdentity } from "./identity";
import { Table } from "./list";
import { Ago, Loading, Meter, Problem, Section, stateLabel, tone } from "./parts";
import { linkTo, type Group, type Health } from "./problems";
import { to } from "./route";
import type { Overview as Cluster } from "./types";
import { jobColumns } from "./workloads/jobs";
import { NoServices, serviceColumns } from "./workloads/services";
import type { JobRow, ServiceRow } from "./workloads/types";

// The same kinds as in `muster status`.
const singlePointsOfFailure = ["single_voter", "no_relay", "single_point_of_failure"];

export function Overview({ health: { cluster, list, count, noticeCount } }: { health: Health }) {
  const services = useRows<ServiceRow>("services", { by: "condition", sort: "condition", limit: "10" });
  const jobs = useRows<JobRow>("jobs", { sort: "severity", limit: "5" });
  const groups = list.value?.groups ?? [];
  const problems = groups.filter(p => p.severity !== "info");
  const notices = groups.filter(p => p.severity === "info");
  const { may } = useIdentity();
  const o = cluster.value;
  if (!o && !services.value && !services.failure) return <Loading />;
  const known = !!list.value && !list.failure;
  return (
    <>
      <div class="title">
        <h1>Overview</h1>
        <span role="status">
          {count > 0 ? (
            <span class="state bad">{plural(count, "problem")}</span>
          ) : (
            known && <span class="state good">No problems</span>
          )}
        </span>
      </div>
      {known && count === 0 && notices.some(p => singlePointsOfFailure.includes(p.kind)) && (
        <p>However, the cluster has a single point of failure. Review the notices below.</p>
      )}
      {!o?.old && !cluster.failure && <Problem failure={list.failure ?? services.failure ?? jobs.failure} />}
      <Problems label="Problems" list={problems} total={count} />
      <Silences />
      <div class="tiles">
        <Counts title="Services" of={services.value?.states} />
        <Counts title="Jobs" of={jobs.value?.states} />
        {o && <NodeCounts states={o.nodes} />}
        {o && <Amount title="CPUs" cluster={o} of="cpus" text={v => number(v, 1)} />}
        {o && <Amount title="Memory" cluster={o} of="mem" text={megabytes} />}
      </div>
      {services.value && (
        <Section title="Services" aside={<a href="#/services">All services</a>}>
          {services.value.total ? (
            <Table
              caption="Services"
              columns={serviceColumns}
              without="Reason"
              rows={services.value.rows}
              keyOf={s => s.id}
            />
          ) : (
            <div class="none">
              <NoServices />
            </div>
          )}
        </Section>
      )}
      {!!jobs.value?.total && (
        <Section title="Jobs" aside={<a href="#/jobs">All jobs</a>}>
          <Table
            caption="Jobs"
            columns={jobColumns}
            without="Reason"
            rows={jobs.value.rows}
            keyOf={j => j.id}
          />
        </Section>
      )}
      {notices.length > 0 && (
        <Section title="Notices">
          <Problems label="Notices" list={notices} total={noticeCount} />
        </Section>
      )}
      {may.viewCluster && (
        <Section title="Recent events" aside={<a href="#/events">All events</a>}>
          <EventList plain fixed limit={8} />
        </Section>
      )}
    </>
  );
}

const maxProblems = 20;
const tones = { critical: "bad", warning: "warn", info: "info" };

function Problems({ label, list, total }: { label: string; list: Group[]; total: number }) {
  const { may } = useIdentity();
  const link = (p: Group) => linkTo(p, may.viewCluster);
  if (total === 0) return null;
  const shown = list.slice(0, maxProblems);
  const omitted = shown.reduce((rest, p) => rest - (p.count ?? 1), total);
  return (
    <ul class="trouble" aria-label={label}>
      {shown.map(p => (
        <li key={[p.kind, p.subject.name, p.nodes?.[0]].join()} class={p.silence ? undefined : tones[p.severity]}>
          {link(p) ? <a href={link(p)!}>{p.summary}</a> : <strong>{p.summary}</strong>}
          <span class="why">
            {p.nodes && p.nodes.length > 1 && (
              <p>
                On <a href={to(["nodes"], { name: p.nodes.join() })}>{abbreviate(p.nodes)}</a>
              </p>
            )}
            {p.cause}
            <br />→ {p.remedy.split("`").map((text, i) => (i % 2 ? <code>{text}</code> : text))}
          </span>
          <span class="buttons">
            <Ago at={p.since ? secondsOf(p.since) : undefined} />
            <SilenceGroup group={p} />
          </span>
        </li>
      ))}
      {omitted > 0 && <li class="dim">and {number(omitted)} more</li>}
    </ul>
  );
}

function Amount({
  title,
  cluster: c,
  of,
  text,
}: {
  title: string;
  cluster: Cluster;
  of: "cpus" | "mem";
  text: (v: number) => string;
}) {
  const label = `${text(c.allocated[of])} of ${text(c.total[of])} allocated`;
  return (
    <div class="tile">
      <h2>{title}</h2>
      <strong>{c.total[of] ? Math.round((100 * c.allocated[of]) / c.total[of]) : 0} %</strong>
      <Meter part={c.allocated[of]} whole={c.total[of]} label={label} />
      <p class="dim">{label}</p>
    </div>
  );
}

/** NodeCounts counts a node with a failing service as unhealthy instead of up. */
function NodeCounts({ states }: { states: Record<string, number> }) {
  const { value } = useRows("node-table", { state: "up", limit: "0" }, 5000);
  const up = states.up ?? 0;
  const unhealthy = Math.min(up, value?.healths?.unhealthy ?? 0);
  return <Counts title="Nodes" of={{ ...states, up: up - unhealthy, unhealthy }} />;
}

function Counts({ title, of = {} }: { title: string; of: Record<string, number> | undefined }) {
  const states = Object.entries(of)
    .filter(([, n]) => n > 0)
    .sort((a, b) => b[1] - a[1]);
  const page = [title.toLowerCase()];
  const filter = (state: string) => (title === "Nodes" && state === "unhealthy" ? { health: state } : { state });
  return (
    <div class="tile">
      <h2>
        <a href={to(page)}>{title}</a>
      </h2>
      <strong>{number(states.reduce((sum, [, n]) => sum + n, 0))}</strong>
      <p class="counts">
        {states.map(([state, n]) => (
          <a key={state} class={`state ${tone(state)}`} href={to(page, filter(state))}>
            {number(n)} {stateLabel(state)}
          </a>
        ))}
      </p>
    </div>
  );
}
