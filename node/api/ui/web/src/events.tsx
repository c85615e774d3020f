import { List, type Column } from "./list";
import { Clock, JobLink, ProjectLink, ServiceLink } from "./parts";
import { change, to, useRoute } from "./route";
import type { EventRow } from "./types";

function Subject({ kind, subject }: EventRow) {
  if (!subject) return null;
  switch (kind) {
    case "service":
      return <ServiceLink id={subject} />;
    case "job":
      return <JobLink id={subject} />;
    case "project":
      return <ProjectLink name={subject} />;
    case "node":
      return <a href={to(["nodes"], { name: subject })}>{subject}</a>;
  }
  return <>{subject}</>;
}

const columns: Column<EventRow>[] = [
  { title: "Time", sort: "time", phone: "bare", cell: e => <Clock at={Date.parse(e.time) / 1000} /> },
  {
    title: "Subject",
    phone: "main",
    cell: e => (
      <>
        <span class="dim">{e.kind}</span> <Subject {...e} />
      </>
    ),
  },
  {
    title: "Event",
    phone: "full",
    cell: e => <span class={e.failed ? "why bad" : "why"}>{e.message}</span>,
  },
  {
    title: "User",
    has: e => e.user,
    cell: e => e.user && <a href={to(["events"], { user: e.user })}>{e.user}</a>,
  },
];

export function EventList(p: {
  plain?: boolean;
  fixed?: boolean;
  limit?: number;
  query?: Record<string, string | undefined>;
}) {
  return (
    <List<EventRow> what="events" caption="Events" columns={columns} keyOf={e => e.id} none="No events yet." {...p} />
  );
}

export function Events() {
  const { query } = useRoute();
  const user = query.get("user") ?? undefined;
  const subject = query.get("subject") ?? undefined;
  return (
    <>
      <div class="title">
        <h1>Events</h1>
        {(user || subject) && (
          <p class="dim">
            {subject && `of ${subject} `}
            {user && `by ${user} `}
            <button onClick={() => change({ user: "", subject: "" })}>Show all</button>
          </p>
        )}
      </div>
      <EventList query={{ user, subject }} />
    </>
  );
}
