// The facts about a node that both the table and the node's page show.
import { bytes, number } from "../format";
import { Meter, State } from "../parts";
import { to, useRoute } from "../route";
import type { NodeRow } from "../types";
import { service } from "../workloads/kinds";

export const keyOf = (n: NodeRow) => n.peer ?? n.agent ?? n.name;

export const isOffline = (n: NodeRow) => n.state === "silent" || n.state === "unreachable";

/** NodeState is green only if the node is up, and none of its services is failing, starting or unknown. */
export function NodeState({ of: n }: { of: NodeRow }) {
  const partial = useRoute().query.has("service"); // the row's health then ignores the other services
  if (n.out_of_service && n.out_of_service !== n.state)
    return (
      <>
        <State of={n.state} /> <State of={n.out_of_service} />
      </>
    );
  if (n.state !== "up") return <State of={n.state} />;
  if (n.health === "unhealthy") return <State of="unhealthy" />;
  if (n.ill) return <State of="degraded" />;
  const good = !partial && (n.health === "healthy" || n.health === "none");
  return <span class={good ? "state good" : "state"}>up</span>;
}

/** ServiceHealth links each unhealthy service to the log of its instance on the node. */
export function ServiceHealth({ of: n }: { of: NodeRow }) {
  if (!n.unhealthy?.length)
    return <span class="dim">{n.health === "healthy" ? `${n.services} healthy` : (n.health ?? "unknown")}</span>;
  return (
    <ul class="failing">
      {n.unhealthy.map(u => (
        <li>
          <a
            href={to(service.path(u.service), { tab: "logs", agent: n.agent, task: u.task })}
            aria-label={`Log of ${u.service} on ${n.name}`}
          >
            {u.service}
          </a>
          <small title={u.reason}>{u.reason}</small>
        </li>
      ))}
    </ul>
  );
}

export function DiskUsage({ of: { disk } }: { of: NodeRow }) {
  if (!disk?.size) return null;
  const percent = Math.floor((100 * disk.used) / disk.size);
  return (
    <span class={percent >= 90 ? "taken ready bad" : "taken"}>
      <Meter part={disk.used} whole={disk.size} label={`${bytes(disk.used)} of ${bytes(disk.size)} used`} />
      {percent} %
    </span>
  );
}

/** NodeNames lists every name, in a box that scrolls. */
export const NodeNames = ({ names }: { names: string[] }) => (
  <p class="names" role="group" aria-label="Affected nodes" tabIndex={0}>
    {names.toSorted(new Intl.Collator("en", { numeric: true }).compare).join(", ")}
  </p>
);

/** abbreviate lists the first few names, and counts the others. */
export const abbreviate = (names: string[], most = 6) =>
  names.slice(0, most).join(", ") + (names.length > most ? ` and ${number(names.length - most)} more` : "");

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
