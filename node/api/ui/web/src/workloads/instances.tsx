// The instances of a service.
import { useMemo } from "preact/hooks";
import { useRows } from "../api";
import { number, ownerOf, secondsOf } from "../format";
import { List, Table, type Column } from "../list";
import { AgentLink } from "../nodename";
import { Ago, State, stateLabel, tone } from "../parts";
import { to } from "../route";
import type { TaskRow } from "../types";
import { service } from "./kinds";
import type { Instance, MissingInstance } from "./types";

/** stateOf reports the node's state if the node does not respond, because the task's state may then be outdated. */
function stateOf(i: Instance): string {
  const state = i.state.replace("TASK_", "").toLowerCase();
  if (i.unresponsive) return "silent";
  if (state !== "running" || !i.healthCheckResults?.length) return state;
  return i.healthCheckResults.every(h => h.alive) ? "healthy" : "unhealthy";
}

function columnsFor(id: string, framework: string | undefined): Column<Instance>[] {
  const link = (task: string, text: string) => (framework ? <a href={to(["task", framework, task])}>{text}</a> : text);
  return [
    {
      title: "Instance",
      sort: "index",
      cell: i => (
        <>
          <span class="dim">#{i.index} </span>
          <code>{i.containers ? ownerOf(i.id)?.short : link(i.id, ownerOf(i.id)?.short ?? i.id)}</code>
          {i.containers?.map(c => [" ", link(c.taskId, c.name)])}
        </>
      ),
    },
    { title: "State", sort: "state", cell: i => <State of={stateOf(i)} /> },
    { title: "Node", sort: "host", cell: i => <AgentLink id={i.slaveId} host={i.host} /> },
    { title: "Address", minor: true, has: i => i.ipAddresses.length, cell: i => i.ipAddresses[0]?.ipAddress },
    { title: "Host ports", has: i => i.ports.length, cell: i => i.ports.join(", ") },
    {
      title: "Version",
      figures: true,
      cell: i => [i.old && <span class="tag">outdated</span>, i.number && ` ${i.number}`],
    },
    { title: "Age", sort: "since", figures: true, cell: i => <Ago at={secondsOf(i.stagedAt)} /> },
    {
      title: "Logs",
      phone: "bare",
      figures: true,
      cell: i => <a href={to(service.path(id), { tab: "logs", task: i.containers?.[0]?.taskId ?? i.id })}>logs</a>,
    },
  ];
}

export function Instances({ id, tasks }: { id: string; tasks: TaskRow[] | undefined }) {
  const framework = tasks?.[0]?.framework;
  const columns = useMemo(() => columnsFor(id, framework), [id, framework]);
  return (
    <List<Instance>
      plain
      what="instances"
      caption="Instances"
      query={{ service: id }}
      limit={20}
      columns={columns}
      keyOf={i => i.id}
      none="No instances are running."
    />
  );
}

const missingColumns: Column<MissingInstance>[] = [
  { title: "Node without an instance", cell: n => (n.agentId ? <AgentLink id={n.agentId} host={n.host} /> : n.host) },
  { title: "Reason", cell: n => <span class="why">{n.reason}</span> },
];

export const MissingInstances = ({ rows }: { rows: MissingInstance[] }) => (
  <Table caption="Nodes without an instance" columns={missingColumns} keyOf={n => n.agentId ?? n.host} rows={rows} />
);

const maxSquares = 200;

/** Rollout draws one square for each instance, so that the progress of an update is visible at a glance. */
export function Rollout({ id, wanted }: { id: string; wanted: number }) {
  const { value } = useRows<Instance>("instances", { service: id, limit: String(maxSquares) });
  if (!value || value.total > maxSquares) return null;
  const [fresh, old] = [value.rows.filter(i => !i.old), value.rows.filter(i => i.old)];
  const squares = (list: Instance[]) =>
    list.map(i => (
      <i key={i.id} class={tone(stateOf(i))} title={`#${i.index} on ${i.host}: ${stateLabel(stateOf(i))}`} />
    ));
  const missing = Math.min(maxSquares, Math.max(0, wanted - fresh.length));
  return (
    <div class="rollout">
      <span>
        New: {number(fresh.length)} of {number(wanted)}
      </span>
      <span aria-hidden="true">
        {squares(fresh)}
        {Array.from({ length: missing }, () => (
          <i class="missing" />
        ))}
      </span>
      {old.length > 0 && [<span>Previous: {number(old.length)}</span>, <span aria-hidden="true">{squares(old)}</span>]}
    </div>
  );
}
