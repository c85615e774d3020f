import { plural } from "./format";
import { List, type Column } from "./list";
import { Ago, NodeLink, State, Taken } from "./parts";
import type { NodeRow } from "./things";

const columns: Column<NodeRow>[] = [
  {
    title: "Node",
    sort: "name",
    cell: n => (
      <>
        <NodeLink id={n.agent ?? n.peer!} name={n.name} />
        {n.self && <span class="tag">this node</span>}
      </>
    ),
  },
  { title: "State", sort: "state", cell: n => <State of={n.state} /> },
  { title: "Since", sort: "since", figures: true, minor: true, cell: n => <Ago at={n.since} /> },
  { title: "Role", sort: "role", cell: n => <span class={n.role === "leader" ? "leader" : "dim"}>{n.role}</span> },
  { title: "Tasks", sort: "tasks", figures: true, cell: n => n.tasks },
  { title: "CPUs", sort: "cpus", cell: n => <Taken of={n.allocated} total={n.total} which="cpus" /> },
  { title: "Memory", sort: "mem", cell: n => <Taken of={n.allocated} total={n.total} which="mem" /> },
  { title: "Zone", sort: "zone", minor: true, has: n => n.zone, cell: n => n.zone },
  { title: "Version", sort: "version", minor: true, cell: n => <span class="dim">{n.version}</span> },
  { title: "Problem", has: n => n.ill, cell: n => <span class="why bad">{n.ill}</span> },
];

const keyOf = (n: NodeRow) => n.agent ?? n.peer ?? n.name;

export function Nodes() {
  return (
    <>
      <h1>Nodes</h1>
      <List<NodeRow> what="nodes" caption="Nodes" columns={columns} keyOf={keyOf} none={`There are ${plural(0, "node")}.`} />
    </>
  );
}
