import { megabytes, number, ownerOf } from "./format";
import { List, type Column } from "./list";
import { Ago, FrameworkLink, NodeLink, State, TaskLink } from "./parts";
import { to, useRoute } from "./route";
import type { TaskRow } from "./types";

const columns: Column<TaskRow>[] = [
  { title: "Task", sort: "name", cell: t => <TaskLink framework={t.framework} id={t.id} /> },
  { title: "State", sort: "state", cell: t => <State of={t.state} /> },
  { title: "Since", sort: "since", figures: true, cell: t => <Ago at={t.since} /> },
  { title: "Node", sort: "node", cell: t => <NodeLink id={t.agent} name={t.node} /> },
  {
    title: "Framework",
    sort: "framework",
    minor: true,
    has: t => !ownerOf(t.id),
    cell: t => <FrameworkLink id={t.framework} name={t.framework_name} />,
  },
  { title: "CPUs", sort: "cpus", figures: true, minor: true, cell: t => number(t.cpus, 3) },
  { title: "Memory", sort: "mem", figures: true, minor: true, cell: t => megabytes(t.mem) },
  { title: "Reason", has: t => t.why, cell: t => <span class="why">{t.why}</span> },
];

const keyOf = (t: TaskRow) => t.framework + "/" + t.id;

export function TaskList(p: {
  plain?: boolean;
  limit?: number;
  caption?: string;
  none?: string;
  without?: string;
  query?: Record<string, string | undefined>;
}) {
  return (
    <List<TaskRow>
      what="tasks"
      columns={columns}
      keyOf={keyOf}
      {...p}
      caption={p.caption ?? "Tasks"}
      none={p.none ?? "No tasks. Try one: muster run -- echo hello"}
    />
  );
}

export function Tasks({ ended }: { ended: boolean }) {
  const { query } = useRoute();
  const framework = query.get("framework") ?? undefined;
  return (
    <>
      <div class="title">
        <h1>Tasks</h1>
        <nav class="tabs" aria-label="Task filter">
          <a href={to(["tasks"], { framework })} aria-current={ended ? undefined : "page"}>
            Live
          </a>
          <a href={to(["ended"], { framework })} aria-current={ended ? "page" : undefined}>
            Ended
          </a>
        </nav>
      </div>
      <TaskList
        key={String(ended)}
        query={{ ended: ended ? "1" : undefined, framework, role: query.get("role") ?? undefined }}
        none={ended ? "No recently finished tasks." : "No running tasks. Try one: muster run -- echo hello"}
      />
    </>
  );
}
