// A service's usage in the last 14 days, and the resources that follow from it.
import { url, usePoll } from "../api";
import { Chart, type Line } from "../chart";
import { bytes, megabytes, number, plural, span } from "../format";
import { Section } from "../parts";
import type { Problem } from "../problems";

export interface Resources {
  cpus: number;
  mem: number; // in MiB
}

export interface Advice {
  historySeconds: number;
  peakMem: number;
  oomKills: number;
  recommended?: Resources & { resourceLimits?: Partial<Record<keyof Resources, number | string>> };
  shortOf?: (keyof Resources)[];
  notes?: string[];
}

/** recommendedLimits returns the recommended resourceLimits as they are written in a definition, or "". */
export function recommendedLimits(a: Advice) {
  const fields = Object.entries(a.recommended?.resourceLimits ?? {}).map(([name, limit]) => `${name}: ${limit}`);
  return fields.length ? `resourceLimits: {${fields.join(", ")}}` : "";
}

interface Day {
  from: number;
  seconds?: number;
  cpuSeconds?: number;
  memSeconds?: number;
  peakCpus?: number;
  peakMem?: number;
}

const lines: Line[] = [
  { title: "mean", color: "accent", fill: true },
  { title: "peak", color: "warn" },
];

/** Contention explains why a running service is short of CPU time, if it is. */
export function Contention({ id }: { id: string }) {
  const { value } = usePoll<{ problems: Problem[] }>("muster/v1/problems", 15_000);
  const found = value?.problems.find(
    p => p.subject.name === id && (p.kind === "service_starved" || p.kind === "service_throttled"),
  );
  return found ? <p class="reason bad">{found.cause}</p> : null;
}

export function UsageHistory({ id }: { id: string }) {
  const { value: u } = usePoll<Advice & { days?: Day[] }>(url("muster/v1/browse/service-usage", { id }), 60_000);
  const days = u?.days;
  if (!days) return null;
  const limits = recommendedLimits(u);
  const times = days.map(d => d.from);
  const values = (sum: keyof Day, peak: keyof Day, unit: number) => [
    days.map(d => (unit * (d[sum] ?? 0)) / (d.seconds ?? 1)),
    days.map(d => unit * (d[peak] ?? 0)),
  ];
  return (
    <Section title="Usage in the last 14 days">
      <p>
        The memory peak was {megabytes(u.peakMem)}
        {u.oomKills > 0 && `, with ${plural(u.oomKills, "OOM kill")}`}.{" "}
        {u.shortOf && `The service is short of ${u.shortOf.join(" and ")}. `}
        {u.recommended ? (
          <>
            Recommended: <code>cpus: {u.recommended.cpus}</code> and <code>mem: {u.recommended.mem}</code>
            {limits && (
              <>
                , with <code>{limits}</code>
              </>
            )}
          </>
        ) : (
          "A recommendation needs a day of history"
        )}{" "}
        <span class="dim">({span(u.historySeconds)} of measurements)</span>
      </p>
      {u.notes && <p class="dim">{u.notes.join(" ")}</p>}
      {days.length > 1 && (
        <div class="charts">
          <Chart title="CPUs" times={times} lines={lines} values={values("cpuSeconds", "peakCpus", 1)} unit={v => number(v)} />
          <Chart title="Memory" times={times} lines={lines} values={values("memSeconds", "peakMem", 2 ** 20)} unit={bytes} binary />
        </div>
      )}
    </Section>
  );
}
