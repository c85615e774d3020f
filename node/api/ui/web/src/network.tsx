// Network views: the nodes and services of the cluster network, and one node's paths to its peers.
import type { ComponentChildren } from "preact";
import { usePoll, useRows } from "./api";
import { bytes, number, plural } from "./format";
import { Fact, Facts, Loading, NodeLink, Problem, Section, ServiceLink, State } from "./parts";
import { to } from "./route";

interface Traffic {
  sent_bytes: number;
  received_bytes: number;
}

interface Peer extends Traffic {
  node: string;
  peer: string;
  address: string;
  site: string;
  path: string;
  endpoint?: string;
  round_trip_ms?: number;
}

export interface NetworkStatus {
  node: string;
  peer: string;
  enabled: boolean;
  off?: string;
  address?: string;
  blocks?: string[];
  site?: string;
  map: { current: boolean; nodes: number; services: number };
  tunnel: Traffic & { running: boolean; direct: number; relayed: number };
  dns: { address?: string };
  ingress?: { ports: number[] | null };
  peers: Peer[];
  problems: { verdict: string; what: string; do?: string }[];
}

interface AllStatuses {
  nodes: NetworkStatus[];
  away: { node: string; reason: string }[] | null;
}

interface Service {
  name: string;
  id?: string;
  vip: string;
  ports: string[];
  ready: number;
  backends: unknown[];
  allow_from?: string[];
  routes?: { host?: string; path?: string; listen?: number }[];
}

/** In a larger network, the page shows one node's peers instead of polling every node. */
const maxPolledNodes = 100;
const maxRows = 500;

export function Network() {
  const { value: own, failure } = usePoll<NetworkStatus>("muster/v1/network?peers=none", 10_000);
  if (!own) return failure ? <Problem failure={failure} /> : <Loading />;
  if (own.map.nodes > maxPolledNodes) {
    return (
      <>
        <NodeNetwork id={own.peer} />
        <Services node={own.peer} />
      </>
    );
  }
  return <SmallNetwork />;
}

/** useSiteNames maps the ID of a site to the name that the other pages show. */
function useSiteNames(): (id?: string) => string | undefined {
  const { value } = useRows<{ id: string; name: string; mark?: string }>("sites", { limit: "1000" }, 30_000);
  return id => (id && value?.rows.find(s => s.id === id)?.name) || id;
}

function SmallNetwork() {
  const siteName = useSiteNames();
  const { value: all, failure } = usePoll<AllStatuses>("muster/v1/network?node=*&peers=none", 5000);
  if (!all) return failure ? <Problem failure={failure} /> : <Loading />;
  const joined = all.nodes.filter(s => s.address);
  const away = all.away ?? [];
  return (
    <>
      <h1>Network</h1>
      <p class="intro">
        {joined.length > 0
          ? `The cluster network connects ${plural(joined.length, "node")} at ${plural(new Set(joined.map(s => s.site)).size, "site")}. Select a node to see its paths.`
          : "The cluster network is off. Tasks reach each other at their machines' addresses."}
      </p>
      <Problem failure={failure} />
      <Section title="Nodes">
        <Table
          caption="Nodes of the cluster network"
          columns={["Node", "State", "Address", "Site", "#Direct", "#Relayed", "#Sent", "#Received", "Notes"]}
        >
          {all.nodes.map(s => (
            <tr key={s.peer}>
              <td class="main">
                <a href={to(["network", s.peer])}>{s.node}</a>
              </td>
              <td class="side">
                <State of={stateOf(s)} />
              </td>
              <td>{s.address}</td>
              <td>{siteName(s.site)}</td>
              <Figure title="Direct">{s.address && s.tunnel.direct}</Figure>
              <Figure title="Relayed">{s.address && s.tunnel.relayed}</Figure>
              <TrafficCells of={s.address ? s.tunnel : undefined} />
              <td>
                <span class="why">
                  {[s.off, s.ingress && "ingress node", ...s.problems.map(p => p.what)].filter(Boolean).join("; ")}
                </span>
              </td>
            </tr>
          ))}
          {away.map(a => (
            <tr>
              <td>{a.node}</td>
              <td>
                <State of="unknown" />
              </td>
              <td colSpan={7}>
                <span class="why">{a.reason}</span>
              </td>
            </tr>
          ))}
        </Table>
      </Section>
      {joined[0] && <Services node={(joined.find(s => s.map.current) ?? joined[0]).peer} />}
    </>
  );
}

function stateOf(s: NetworkStatus): string {
  if (s.problems.some(p => p.verdict === "failed")) return "failed";
  if (s.problems.length > 0) return "degraded";
  return s.enabled ? "up" : "off";
}

export function NodeNetwork({ id }: { id: string }) {
  const siteName = useSiteNames();
  const { value: s, failure } = usePoll<NetworkStatus>(
    `muster/v1/network?peers=all&node=${encodeURIComponent(id)}`,
    5000,
  );
  if (!s) return failure ? <Problem failure={failure} /> : <Loading />;
  const peers = s.peers.toSorted((a, b) => Number(a.path === "idle") - Number(b.path === "idle"));
  return (
    <>
      <h1>
        Network of <NodeLink id={s.peer} name={s.node} />
      </h1>
      <Problem failure={failure} />
      {s.off && <p class="reason">This node is outside the cluster network: {s.off}.</p>}
      {s.problems.map(p => (
        <p class={p.verdict === "failed" ? "reason bad" : "reason"}>
          {p.what}
          <br />
          <span class="why">→ {p.do}</span>
        </p>
      ))}
      <Facts>
        <Fact name="Address">{s.address}</Fact>
        <Fact name="Blocks">{s.blocks?.join(", ")}</Fact>
        <Fact name="Site">{siteName(s.site)}</Fact>
        <Fact name="Map">
          {s.enabled &&
            `${s.map.current ? "current" : "not current"}: ${plural(s.map.nodes, "node")}, ${plural(s.map.services, "service")}`}
        </Fact>
        <Fact name="Tunnel">{s.enabled && <State of={s.tunnel.running ? "running" : "failed"} />}</Fact>
        <Fact name="Name server">{s.dns.address}</Fact>
        <Fact name="Ingress ports">{s.ingress?.ports?.join(", ")}</Fact>
      </Facts>
      {peers.length > 0 && (
        <Section title="Peers" aside={<Truncated total={peers.length} />}>
          <Table
            caption="Paths to the other nodes"
            columns={["Peer", "Path", "Address", "Site", "Endpoint", "#Round trip", "#Sent", "#Received"]}
          >
            {peers.slice(0, maxRows).map(p => (
              <tr key={p.peer}>
                <td class="main">
                  <a href={to(["network", p.peer])}>{p.node}</a>
                </td>
                <td class="side">
                  <State of={p.path} />
                </td>
                <td>{p.address}</td>
                <td>{siteName(p.site)}</td>
                <td>{p.endpoint}</td>
                <Figure title="Round trip">{p.round_trip_ms && `${number(p.round_trip_ms, 1)} ms`}</Figure>
                <TrafficCells of={p.path === "idle" ? undefined : p} />
              </tr>
            ))}
          </Table>
        </Section>
      )}
    </>
  );
}

function Services({ node }: { node: string }) {
  const { value, failure } = usePoll<{ services: Service[] }>(
    `muster/v1/network/services?node=${encodeURIComponent(node)}`,
    5000,
  );
  if (!value?.services.length) return <Problem failure={failure} />;
  return (
    <Section title="Services" aside={<Truncated total={value.services.length} />}>
      <Problem failure={failure} />
      <Table
        caption="Names and virtual IPs"
        columns={["Name", "Service", "Virtual IP", "Ports", "#Ready", "Clients", "Exposed at"]}
      >
        {value.services.slice(0, maxRows).map(s => (
          <tr key={s.name}>
            <td class="main">{s.name}</td>
            <td>{s.id && <ServiceLink id={s.id} />}</td>
            <td>{s.vip}</td>
            <td data-title="Ports">{s.ports.join(", ")}</td>
            <Figure title="Ready">{`${s.ready} of ${s.backends.length}`}</Figure>
            <td data-title="Clients">{s.allow_from?.join(", ") ?? "any"}</td>
            <td data-title="Exposed at">
              {s.routes?.map(r => (r.host ? r.host + (r.path ?? "") : `TCP port ${r.listen}`)).join(", ")}
            </td>
          </tr>
        ))}
      </Table>
    </Section>
  );
}

/** Table right-aligns the columns whose titles start with #. */
function Table({ caption, columns, children }: { caption: string; columns: string[]; children: ComponentChildren }) {
  return (
    <div class="scroll">
      <table class="rows">
        <caption>{caption}</caption>
        <thead>
          <tr>
            {columns.map(c => (
              <th scope="col" class={c.startsWith("#") ? "figures" : undefined}>
                {c.replace("#", "")}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

const Figure = ({ title, children }: { title: string; children: ComponentChildren }) => (
  <td class="figures" data-title={title}>
    {children}
  </td>
);

const TrafficCells = ({ of: traffic }: { of: Traffic | undefined }) => (
  <>
    <Figure title="Sent">{traffic && bytes(traffic.sent_bytes)}</Figure>
    <Figure title="Received">{traffic && bytes(traffic.received_bytes)}</Figure>
  </>
);

const Truncated = ({ total }: { total: number }) =>
  total > maxRows ? <span class="dim">{`The first ${maxRows} of ${number(total)}`}</span> : null;
