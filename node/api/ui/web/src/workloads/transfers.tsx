// Moves, restores and scheduled backups of persistent volumes.
import { Act } from "../act";
import { send, url, usePoll } from "../api";
import { bytes } from "../format";
import { Table, type Column } from "../list";
import { Ago, Clock, Meter, Problem, Section, ServiceLink, State } from "../parts";

interface Move {
  id: string;
  kind: string; // move, restore, revert, recovery or attach
  serviceId: string;
  index: number;
  phase: string;
  fromHost?: string;
  host: string;
  progress?: { step?: string; done?: number; total?: number };
  waiting?: string;
  error?: string;
  retainedInstanceId?: string; // set while the previous volumes are kept on fromHost
}

export interface Backup {
  serviceId: string;
  index: number;
  next?: string;
  due?: boolean;
  time?: string; // of the last successful backup
  location?: string;
  bytes?: number;
  error?: string; // why the last backup failed
  failed?: string;
}

/** plainName returns the path of a group volume for an ID such as /shop/@compose@data, and other IDs unchanged. */
const plainName = (id: string) => id.replace("/@", "/").replaceAll("@", "/");

/** Owner links to a service. A group volume has no page. */
export const Owner = ({ id }: { id: string }) => (id.includes("/@") ? <>{plainName(id)}</> : <ServiceLink id={id} />);

/** ofService is the query for a service and its group volumes, or for everything. */
export const ofService = (service?: string) => ({ service, related: service && "true" });

const verbs: Record<string, string> = {
  move: "is moving to",
  restore: "is being restored on",
  revert: "is going back to",
  recovery: "is recovering on",
  attach: "is getting another copy on",
};
const results: Record<string, string> = {
  move: "has moved to",
  restore: "was restored on",
  revert: "went back to",
  recovery: "continues from a copy on",
  attach: "continues from a copy on",
};

/** Moves shows the moves and restores that are in progress or need a decision, of one service or of all. */
export function Moves({ service, mayChange }: { service?: string; mayChange: boolean }) {
  const { value } = usePoll<{ moves: Move[] }>(url("v2/moves", ofService(service)), 3000);
  const open = value?.moves.filter(m => m.phase !== "switched" || m.retainedInstanceId) ?? [];
  return (
    <>
      {open.slice(0, 20).map(m => (
        <MoveStatus key={m.id} move={m} mayChange={mayChange} />
      ))}
    </>
  );
}

function MoveStatus({ move: m, mayChange }: { move: Move; mayChange: boolean }) {
  const path = `v2/moves/${encodeURIComponent(m.id)}`;
  const [failed, switched] = [m.phase === "failed", m.phase === "switched"];
  const { done = 0, total = 0, step } = m.progress ?? {};
  return (
    <section class={failed ? "reason bad" : "reason info"}>
      <header>
        <h2>
          {failed
            ? `The ${m.kind} of ${plainName(m.serviceId)} #${m.index} failed`
            : `${plainName(m.serviceId)} #${m.index} ${(switched ? results : verbs)[m.kind]} ${m.host}`}
        </h2>
        {mayChange && !failed && (
          <span class="actions" key={String(switched)}>
            {switched ? (
              <Act
                danger
                title="Confirm"
                question={`Delete the previous volumes on ${m.fromHost}?`}
                sure="Delete the previous volumes"
                work={() => send("DELETE", `v2/volumes/${encodeURIComponent(m.retainedInstanceId!)}`)}
              >
                The instance keeps its volumes on {m.host}. You can no longer go back.
                {m.kind !== "move" && " The previous volumes may have writes that it lacks."}
              </Act>
            ) : (
              <Act
                title="Cancel"
                question={`Cancel this ${m.kind}?`}
                sure={`Stop the ${m.kind}`}
                work={() => send("DELETE", path)}
              >
                The instance keeps its current volumes, and the copy is deleted.
              </Act>
            )}
          </span>
        )}
      </header>
      {switched && <p>Its previous volumes are kept on {m.fromHost} until you confirm.</p>}
      {!switched && !failed && (
        <p class="taken">
          {m.waiting ?? step ?? m.phase}
          {total > 0 && [<Meter part={done} whole={total} label="Progress" />, `${bytes(done)} of ${bytes(total)}`]}
        </p>
      )}
      {m.error && <p class="problem">{m.error}</p>}
    </section>
  );
}

const seconds = (time: string | undefined) => (time ? Date.parse(time) / 1000 : undefined);

const backupColumns: Column<Backup>[] = [
  { title: "Service", cell: b => <Owner id={b.serviceId} /> },
  { title: "Instance", cell: b => `#${b.index}` },
  {
    title: "State",
    cell: b => <State of={b.error ? "failed" : b.due ? "pending" : b.time ? "succeeded" : "has not run"} />,
  },
  { title: "Last backup", figures: true, cell: b => <Ago at={seconds(b.time)} /> },
  { title: "Size", figures: true, cell: b => !!b.bytes && bytes(b.bytes) },
  { title: "Next backup", cell: b => b.next && <Clock at={seconds(b.next)!} /> },
  { title: "Location or error", cell: b => <span class={b.error ? "why bad" : "why"}>{b.error ?? b.location}</span> },
];

const maxRows = 200;

export function Backups({ service }: { service?: string }) {
  const { value, failure } = usePoll<{ backups: Backup[] }>(url("v2/backups", ofService(service)), 10_000);
  if (failure) return <Problem failure={failure} />;
  if (!value?.backups.length) return null;
  const onlyOwn = value.backups.every(b => b.serviceId === service);
  const rows = value.backups.toSorted((a, b) => Number(!a.error) - Number(!b.error));
  return (
    <Section title="Scheduled backups">
      <Table
        caption="Scheduled backups"
        columns={backupColumns}
        without={onlyOwn ? "Service" : ""}
        rows={rows.slice(0, maxRows)}
        keyOf={b => b.serviceId + " " + b.index}
      />
      {rows.length > maxRows && (
        <p class="rest">
          The first {maxRows} of {rows.length}.
        </p>
      )}
    </Section>
  );
}
