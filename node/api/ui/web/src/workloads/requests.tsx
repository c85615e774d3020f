// The requests that the ingress has received for a service in the last hour.
import { url, usePoll } from "../api";
import { Chart, type Line } from "../chart";
import { number } from "../format";
import { type Column, Table } from "../list";
import { Card } from "../parts";

/** Stats describes the requests of a period. See traffic.Stats. */
interface Stats {
  perSecond: number;
  requests: number;
  clientErrors: number;
  serverErrors: number;
  canceled: number;
  p50: number; // in seconds
  p95: number;
  p99: number;
}

type RouteStats = Stats & { route: string; version?: number };

interface Summary {
  routes: RouteStats[];
  history: (Stats & { time: string })[];
}

const rate = (v: number) => `${number(v, v < 10 ? 2 : 0)}/s`;
const latency = (s: number) => (s < 1 ? `${number(1000 * s, s < 0.01 ? 1 : 0)} ms` : `${number(s, 1)} s`);
const share = (part: number, r: Stats) =>
  part > 0 && part < r.requests / 1000 ? "< 0.1 %" : `${number((100 * part) / r.requests, 1)} %`;

const columns: Column<RouteStats>[] = [
  { title: "Route", cell: r => r.route },
  { title: "Version", cell: r => r.version ?? <span class="dim">no instance</span> },
  { title: "Now", figures: true, cell: r => rate(r.perSecond) },
  { title: "Requests", figures: true, cell: r => number(r.requests) },
  { title: "4xx", figures: true, cell: r => share(r.clientErrors, r) },
  { title: "5xx", figures: true, cell: r => share(r.serverErrors, r) },
  { title: "Canceled", figures: true, minor: true, has: r => r.canceled, cell: r => share(r.canceled, r) },
  { title: "p50", figures: true, cell: r => latency(r.p50) },
  { title: "p95", figures: true, cell: r => latency(r.p95) },
  { title: "p99", figures: true, minor: true, cell: r => latency(r.p99) },
];

const rateLines: Line[] = [
  { title: "all", color: "accent", fill: true },
  { title: "4xx", color: "warn" },
  { title: "5xx", color: "bad" },
];

const latencyLines: Line[] = [
  { title: "p50", color: "accent", fill: true },
  { title: "p95", color: "warn" },
  { title: "p99", color: "dim", dash: [4, 3] },
];

export function Requests({ id }: { id: string }) {
  const { value } = usePoll<Summary>(url("muster/v1/services/requests", { id }), 5000);
  if (!value?.routes.length) return null;
  const { routes, history } = value;
  const times = history.map(p => Date.parse(p.time) / 1000);
  const from = (times.at(-1) ?? 0) - 600; // a short history does not stretch across the chart
  const rates = (["requests", "clientErrors", "serverErrors"] as const).map(of =>
    history.map(p => (p.requests ? (p.perSecond * p[of]) / p.requests : 0)),
  );
  const latencies = (["p50", "p95", "p99"] as const).map(of => history.map(p => (p.requests ? p[of] : null)));
  return (
    <Card title="Requests in the last hour">
      <div class="charts">
        <Chart title="Rate" times={times} from={from} lines={rateLines} values={rates} unit={rate} />
        <Chart title="Latency" times={times} from={from} lines={latencyLines} values={latencies} unit={latency} />
      </div>
      <Table caption="Requests by route and version" columns={columns} rows={routes} keyOf={r => `${r.route} ${r.version}`} />
    </Card>
  );
}
