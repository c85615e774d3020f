import { List, type Column } from "./list";
import { Clock, FrameworkLink, NodeLink, State, TaskLink } from "./parts";
import type { EventRow } from "./things";

const columns: Column<EventRow>[] = [
  { title: "Time", sort: "time", cell: e => <Clock at={e.time} /> },
  {
    title: "Subject",
    cell: e =>
      e.kind === "task" ? (
        <TaskLink framework={e.framework!} id={e.task!} />
      ) : e.kind === "node" ? (
        <>
          node <NodeLink id={e.agent!} name={e.node!} />
        </>
      ) : (
        <>
          framework <FrameworkLink id={e.framework!} name={e.framework_name!} />
        </>
      ),
  },
  { title: "State", cell: e => <State of={e.what} /> },
  { title: "Node", minor: true, cell: e => e.kind === "task" && <NodeLink id={e.agent!} name={e.node!} /> },
  { title: "Framework", minor: true, cell: e => e.kind === "task" && <FrameworkLink id={e.framework!} name={e.framework_name!} /> },
  { title: "Reason", has: e => e.why, cell: e => <span class="why">{e.why}</span> },
];

const keyOf = (e: EventRow) => `${e.time} ${e.kind} ${e.task ?? e.agent ?? e.framework} ${e.what}`;

export function EventList(p: { plain?: boolean; limit?: number; query?: Record<string, string | undefined> }) {
  return <List<EventRow> what="events" caption="Events" columns={columns} keyOf={keyOf} none="No events yet." {...p} />;
}

export function Events() {
  return (
    <>
      <h1>Events</h1>
      <EventList />
    </>
  );
}
