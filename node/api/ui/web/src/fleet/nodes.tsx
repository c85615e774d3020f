// The table of nodes. Its filters, order and page are in the URL.
import { useMemo } from "preact/hooks";
import { useRows } from "../api";
import { number } from "../format";
import { useOutdated } from "../freshness";
import { Table, type Column } from "../list";
import { Ago, Choice, Loading, NodeLink, Problem, Taken } from "../parts";
import { change, useRoute } from "../route";
import type { NodeRow } from "../types";
import { useMayAct } from "./actions";
import { Address, DiskUsage, isOffline, keyOf, NodeState, ServiceHealth } from "./cells";
import { Filters, filtersOf, Labels } from "./filters";
import { ActiveRollouts } from "./rollouts";
import { checkboxColumn, Selection } from "./selection";

const pageSize = 100;

const common: Column<NodeRow>[] = [
  {
    title: "Node",
    sort: "name",
    phone: "main",
    cell: n => (
      <>
        <NodeLink id={n.agent ?? n.peer!} name={n.name} />
        {(n.role === "leader" || n.role === "voter") && <span class="tag">{n.role}</span>}
        {n.ill && <small class="problem">{n.ill}</small>}
      </>
    ),
  },
  { title: "State", sort: "state", phone: "side", cell: n => <NodeState of={n} /> },
];

const status: Column<NodeRow>[] = [
  { title: "Services", sort: "health", cell: n => <ServiceHealth of={n} /> },
  { title: "Site", sort: "site", has: n => n.site_name, cell: n => n.site_name },
  { title: "Pool", sort: "pool", cell: n => n.pool },
  { title: "Labels", phone: "bare", has: n => n.labels, cell: n => n.labels && <Labels of={n.labels} /> },
  {
    title: "Version",
    sort: "version",
    cell: n =>
      n.version && (
        <span class="clipped" title={[n.version, n.os].filter(Boolean).join(" on ")}>
          {n.version}
        </span>
      ),
  },
  { title: "Disk", sort: "disk", cell: n => <DiskUsage of={n} /> },
  {
    title: "Last contact",
    sort: "last_contact",
    cell: n => <LastContact of={n} />,
  },
];

function LastContact({ of: n }: { of: NodeRow }) {
  const outdated = useOutdated();
  if (n.last_contact) return <>{[<Ago at={n.last_contact} />, " ago"]}</>;
  return <span class="dim">{isOffline(n) || outdated ? "unknown" : "now"}</span>;
}

const resources: Column<NodeRow>[] = [
  { title: "Role", sort: "role", cell: n => n.role },
  { title: "Address", phone: "bare", has: n => n.address || n.nat, cell: n => <Address of={n} /> },
  { title: "Tasks", sort: "tasks", figures: true, cell: n => n.tasks },
  { title: "CPUs", sort: "cpus", cell: n => <Taken of={n.allocated} total={n.total} which="cpus" /> },
  { title: "Memory", sort: "mem", cell: n => <Taken of={n.allocated} total={n.total} which="mem" /> },
  { title: "Zone", sort: "zone", minor: true, has: n => n.zone && n.zone !== n.site_name, cell: n => n.zone },
  { title: "System", sort: "os", minor: true, has: n => n.os, cell: n => <small>{n.os}</small> },
];

export function Nodes() {
  const { query } = useRoute();
  const filters = filtersOf(query);
  const sort = query.get("sort") ?? "health";
  const page = Math.max(1, parseInt(query.get("page") ?? "") || 1);
  const view = query.get("columns") === "resources" ? "Resources" : "Status";
  const range = { sort, limit: String(pageSize), offset: String((page - 1) * pageSize) };
  const { value, failure, stale } = useRows<NodeRow>("node-table", { ...filters, ...range });
  const mayAct = useMayAct();
  const columns = useMemo(
    () => [...(mayAct ? [checkboxColumn] : []), ...common, ...(view === "Status" ? status : resources)],
    [mayAct, view],
  );
  const sortBy = (name: string) => change({ sort: sort === name ? "-" + name : name, page: "" });
  return (
    <>
      <div class="title">
        <h1>Nodes</h1>
        <span class="actions">
          <Choice
            label="Columns"
            options={["Status", "Resources"]}
            value={view}
            onChange={next => change({ columns: next === "Status" ? "" : "resources" })}
          />
        </span>
      </div>
      <ActiveRollouts />
      {value?.warning && <p class="reason warn">{value.warning}</p>}
      <div class={`list nodes${stale ? " stale" : ""}`}>
        <Filters list={value} />
        <Problem failure={failure} />
        {value ? (
          <Selection key={JSON.stringify(filters)} filters={filters} list={value} stale={stale}>
            {value.rows.length > 0 ? (
              <Table caption="Nodes" columns={columns} keyOf={keyOf} rows={value.rows} sort={sort} by={sortBy} />
            ) : (
              <div class="none">{value.matched ? "No nodes on this page." : "No nodes match the filters."}</div>
            )}
          </Selection>
        ) : (
          !failure && <Loading />
        )}
        {value && <Pages page={page} last={Math.ceil(value.matched / pageSize) || 1} />}
      </div>
    </>
  );
}

function Pages({ page, last }: { page: number; last: number }) {
  if (page === 1 && last === 1) return null;
  const show = (next: number) => (change({ page: String(Math.min(next, last)) }), scrollTo(0, 0));
  return (
    <nav class="rest" aria-label="Pages of the table">
      <button disabled={page === 1} onClick={() => show(page - 1)}>
        Previous
      </button>
      Page {number(page)} of {number(last)}
      <button disabled={page >= last} onClick={() => show(page + 1)}>
        Next
      </button>
    </nav>
  );
}
