// The map of sites and the links between them.
import { useEffect, useRef, useState } from "preact/hooks";
import { url, usePollEach, useRows } from "./api";
import { number, plural } from "./format";
import { List, Table, type Column } from "./list";
import { Pending, Section, State, tone } from "./parts";
import { change, to, useRoute } from "./route";

interface Site {
  mark?: string;
  id: string;
  name: string;
  state: string;
  nodes: number;
  down: number;
  unhealthy?: number; // nodes with a failing service
  voters: number;
  leader?: boolean;
  ingress?: boolean;
  nat?: boolean;
  public_address?: string;
  probes: string[]; // the nodes to query for the site's links
}

/** Report is the response of GET /muster/v1/network/links. */
interface Report {
  links: Record<string, { path: string; round_trip_ms?: number; tunnel: boolean }>;
  site: string;
}

interface Link {
  a: Site;
  b: Site;
  path: string; // direct, relayed or down
  roundTrip?: number | undefined;
  tunnel?: boolean;
}

const paths = ["direct", "relayed", "unreachable"]; // by severity

/** linksOf merges the reports from both ends of each link. Paths that carry task traffic count first, then the worst. */
function linksOf(sites: Site[], reports: Report[]): Link[] {
  const hub = sites.find(s => s.leader) ?? sites.find(s => s.state !== "down");
  return sites.flatMap((a, i) =>
    sites.slice(i + 1).flatMap((b): Link[] => {
      if (a.state === "down" || b.state === "down") return a === hub || b === hub ? [{ a, b, path: "down" }] : [];
      const seen = reports.flatMap(
        r => (r.site === a.id ? r.links[b.id] : r.site === b.id ? r.links[a.id] : undefined) ?? [],
      );
      const [first] = seen.sort(
        (x, y) => Number(y.tunnel) - Number(x.tunnel) || paths.indexOf(y.path) - paths.indexOf(x.path),
      );
      if (!first) return [];
      const roundTrip = seen.find(l => l.path === first.path && l.round_trip_ms)?.round_trip_ms;
      return [{ a, b, path: first.path === "unreachable" ? "down" : first.path, roundTrip, tunnel: first.tunnel }];
    }),
  );
}

function useWidth() {
  const ref = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useEffect(() => {
    const observer = new ResizeObserver(() => setWidth(ref.current?.clientWidth ?? 0));
    observer.observe(ref.current!);
    return () => observer.disconnect();
  }, []);
  return [ref, width] as const;
}

export function Sites() {
  const { query } = useRoute();
  const [ref, width] = useWidth();
  const narrow = width < 700;
  const most = narrow ? 6 : 10;
  const { value, failure } = useRows<Site>(
    "sites",
    { search: query.get("search") ?? "", state: query.get("state") ?? "", limit: "10" },
    5000,
  );
  const { value: first } = useRows<Site>("sites", { limit: "1" }, 5000); // the leader's site is always on the map
  const { value: selected } = useRows<Site>(
    "sites",
    { search: query.get("site") ?? "", limit: query.has("site") ? "1" : "0" },
    5000,
  );
  const candidates = [...(first?.rows ?? []), ...(selected?.rows ?? []), ...(value?.rows ?? [])];
  const sites = candidates
    .filter((s, i) => candidates.findIndex(t => t.id === s.id) === i)
    .slice(0, most)
    .sort((a, b) => Number(!!b.leader) - Number(!!a.leader) || a.name.localeCompare(b.name));
  const filter = sites.map(s => "&site=" + encodeURIComponent(s.id)).join("");
  const probes =
    sites.length > 1 ? sites.flatMap(s => s.probes.map(node => url("muster/v1/network/links", { node }) + filter)) : [];
  const reports = usePollEach<Report>(probes, 5000);
  const links = linksOf(sites, reports?.filter(r => !!r) ?? []);
  const focus = sites.find(s => s.id === query.get("site"));
  const listed = links.filter(l => !focus || l.a === focus || l.b === focus);
  return (
    <>
      <h1>Sites</h1>
      <div class="card map" ref={ref}>
        {value ? (
          <Drawing sites={sites} links={links} focus={focus} width={width} narrow={narrow} />
        ) : (
          <Pending failure={failure} />
        )}
        <p class="legend">
          <span class="direct">direct</span> <span class="relayed">relayed</span> <span class="down">down</span>
          {value && value.total > sites.length && (
            <b>
              Showing {sites.length} of {number(value.total)} sites. Filter the list to see others.
            </b>
          )}
        </p>
      </div>
      <List<Site>
        what="sites"
        caption="Sites"
        columns={siteColumns}
        keyOf={s => s.id}
        limit={25}
        every={5000}
        none="No sites."
      />
      {sites.length > 1 && (
        <Section title={focus ? `Links of ${focus.name}` : "Links"}>
          {listed.length > 0 && (
            <Table caption="Links" columns={linkColumns} rows={listed} keyOf={l => l.a.id + " " + l.b.id} />
          )}
          <p class="rest">
            Sites connect when they have traffic for each other. Two sites without a link are idle, not cut off.
          </p>
        </Section>
      )}
    </>
  );
}

const roundTrip = (l: Link) => (l.roundTrip ? `${number(l.roundTrip, l.roundTrip < 10 ? 1 : 0)} ms` : "");

function describeNodes(s: Site) {
  if (s.down) return `${number(s.down)} of ${number(s.nodes)} down`;
  return s.unhealthy ? `${number(s.unhealthy)} unhealthy` : plural(s.nodes, "node");
}

/** Drawing places the sites on an ellipse, with the leader's site at the top. */
function Drawing({
  sites,
  links,
  focus,
  width,
  narrow,
}: {
  sites: Site[];
  links: Link[];
  focus: Site | undefined;
  width: number;
  narrow: boolean;
}) {
  const n = sites.length;
  const height = n === 1 ? 130 : n === 2 ? 280 : n > 6 ? 540 : 420;
  const radius = Math.min(width / 2 - (narrow ? 68 : 110), n > 6 ? 480 : 340);
  const position = (s: Site) => {
    const angle = (2 * Math.PI * sites.indexOf(s)) / n;
    return { x: width / 2 + radius * Math.sin(angle), y: height / 2 - (n > 1 ? height / 2 - 56 : 0) * Math.cos(angle) };
  };
  const active = (l: Link) => !focus || l.a === focus || l.b === focus;
  return (
    <div class="drawing" style={{ height: `${height}px` }}>
      <svg width={width} height={height} aria-hidden="true">
        {links.map(l => {
          const [a, b] = [position(l.a), position(l.b)];
          return <line class={l.path} opacity={active(l) ? 1 : 0.15} x1={a.x} y1={a.y} x2={b.x} y2={b.y} />;
        })}
      </svg>
      {links
        .filter(l => active(l) && (focus || links.length <= 10))
        .map(l => {
          const [a, b] = [position(l.a), position(l.b)];
          // Diagonals meet in the centre, so their labels are placed off it.
          const t =
            n > 2 && 2 * Math.abs(sites.indexOf(l.a) - sites.indexOf(l.b)) === n && !(narrow && Math.abs(a.y - b.y) < 1)
              ? 0.34
              : 0.5;
          const text = narrow ? roundTrip(l) || l.path : [l.path, roundTrip(l)].filter(Boolean).join(" · ");
          return (
            <span
              class={`label ${tone(l.path)}`}
              aria-hidden="true"
              style={{ left: `${a.x + (b.x - a.x) * t}px`, top: `${a.y + (b.y - a.y) * t}px` }}
            >
              {text}
            </span>
          );
        })}
      {sites.map(s => (
        <button
          key={s.id}
          class={`site ${tone(s.state)}`}
          aria-pressed={s === focus}
          style={{ left: `${position(s).x}px`, top: `${position(s).y}px` }}
          onClick={() => change({ site: s === focus ? "" : s.id })}
        >
          <b>{s.name}</b>
          <span class={`state ${tone(s.state)}`}>
            {describeNodes(s)}
          </span>
          <small>{[s.leader && "leader", s.ingress && "ingress", s.nat && "NAT"].filter(Boolean).join(" · ")}</small>
        </button>
      ))}
    </div>
  );
}

const siteColumns: Column<Site>[] = [
  { title: "Site", sort: "name", cell: s => <a href={to(["nodes"], { site: s.id })}>{s.name}</a> },
  { title: "State", sort: "state", cell: s => <State of={s.state} /> },
  {
    title: "Nodes",
    sort: "nodes",
    figures: true,
    cell: s => (s.down ? `${number(s.nodes - s.down)} of ${number(s.nodes)}` : number(s.nodes)),
  },
  { title: "Voters", figures: true, cell: s => s.voters },
  {
    title: "Reachability",
    phone: "bare",
    cell: s => (s.nat ? ["behind NAT", s.public_address].filter(Boolean).join(" at ") : "direct"),
  },
];

const linkColumns: Column<Link>[] = [
  { title: "Between", cell: l => `${l.a.name} – ${l.b.name}` },
  { title: "Path", cell: l => <State of={l.path} /> },
  { title: "Round trip", figures: true, cell: roundTrip },
  { title: "Carries", cell: l => l.path !== "down" && (l.tunnel ? "task traffic" : "cluster control only") },
];
