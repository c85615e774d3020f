// The list of services.
import { useIdentity } from "../identity";
import { List, type Column } from "../list";
import { Ago, Meter, ServiceLink, State, tone } from "../parts";
import type { ServiceRow } from "./types";

export const serviceColumns: Column<ServiceRow>[] = [
  { title: "Service", sort: "id", cell: s => <ServiceLink id={s.id} /> },
  { title: "State", sort: "condition", cell: s => <State of={s.condition} /> },
  {
    title: "Ready",
    sort: "ready",
    phone: "bare",
    cell: s => (
      <span class={`taken ready ${tone(s.condition)}`}>
        <Meter part={s.ready} whole={s.instances} label={`${s.ready} of ${s.instances} ready`} />
        <span aria-hidden="true">
          {s.ready} of {s.instances}
        </span>
      </span>
    ),
  },
  { title: "Image", minor: true, has: s => s.image, cell: s => <span class="dim">{s.image}</span> },
  { title: "Version", figures: true, cell: s => s.version },
  { title: "Changed", sort: "changed", figures: true, cell: s => <Ago at={s.changed} /> },
  { title: "Reason", has: s => s.why, cell: s => <span class="why">{s.why}</span> },
];

export function NoServices() {
  return (
    <>
      <h2>No services yet</h2>
      <p>A service is an image or a command that the cluster keeps running.</p>
      {useIdentity().may.deploy && (
        <p>
          <a href="#/new-service">Create one here</a>, or run <code>muster service run FILE</code> or{" "}
          <code>muster compose up</code>.
        </p>
      )}
    </>
  );
}

export function Services() {
  return (
    <>
      <div class="title">
        <h1>Services</h1>
        <span class="actions">
          {useIdentity().may.deploy && (
            <a class="button primary" href="#/new-service">
              New service
            </a>
          )}
        </span>
      </div>
      <List<ServiceRow>
        what="services"
        caption="Services"
        query={{ by: "condition" }}
        columns={serviceColumns}
        keyOf={s => s.id}
        every={3000}
        none={<NoServices />}
      />
    </>
  );
}
