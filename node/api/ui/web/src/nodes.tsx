import { List, type Column } from "./list";
import { NodeLink, State, Taken } from "./parts";
import { useRoute } from "./route";
import type { NodeRow } from "./types";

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
  { title: "Role", sort: "role", cell: n => <span class={n.role === "leader" ? "leader" : "dim"}>{n.role}</span> },
  { title: "Site", sort: "site", has: n => n.site_name, cell: n => n.site_name },
  { title: "Address", phone: "bare", has: n => n.address || n.nat, cell: n => <Address of={n} /> },
  { title: "Tasks", sort: "tasks", figures: true, cell: n => n.tasks },
  { title: "CPUs", sort: "cpus", cell: n => <Taken of={n.allocated} total={n.total} which="cpus" /> },
  { title: "Memory", sort: "mem", cell: n => <Taken of={n.allocated} total={n.total} which="mem" /> },
  { title: "Pool", sort: "pool", minor: true, has: n => n.pool && n.pool !== "default", cell: n => n.pool },
  { title: "Zone", sort: "zone", minor: true, has: n => n.zone && n.zone !== n.site_name, cell: n => n.zone },
  {
    title: "Version",
    sort: "version",
    minor: true,
    cell: n => (
      <span class="dim clipped" title={n.version}>
        {n.version}
      </span>
    ),
  },
  { title: "Problem", has: n => n.ill, cell: n => <span class="why bad">{n.ill}</span> },
];

const keyOf = (n: NodeRow) => n.agent ?? n.peer ?? n.name;

export function Address({ of: n }: { of: NodeRow }) {
  const nat = n.public_address
    ? `Its router has the address ${n.public_address}`
    : "Some nodes cannot connect to it directly";
  return (
    <>
      {n.address}
      {n.nat && (
        <span class="tag" title={nat}>
          behind NAT
        </span>
      )}
      {n.ingress && <span class="tag">ingress</span>}
    </>
  );
}

export function Nodes() {
  const site = useRoute().query.get("site") ?? undefined;
  return (
    <>
      <div class="title">
        <h1>Nodes</h1>
        {site && (
          <p class="dim">
            of one site. <a href="#/nodes">Show all nodes</a>
          </p>
        )}
      </div>
      <List<NodeRow> what="nodes" caption="Nodes" query={{ site }} columns={columns} keyOf={keyOf} none="No nodes." />
    </>
  );
}
