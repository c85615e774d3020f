// Oversubscription views: idle resources that are offered as revocable.
import { useState } from "preact/hooks";
import { usePoll } from "./api";
import { Chart, type Line } from "./chart";
import { bytes, number } from "./format";
import { Ago, Loading, Problem, Section, State } from "./parts";
import { to } from "./route";

interface Pair {
  cpus: number;
  mem_bytes: number;
}

interface Sample {
  time: string;
  total: Pair;
  allocated: Pair;
  used: Pair;
  predicted_peak: Pair;
  revocable: Pair;
  revocable_allocated: Pair;
  revocable_used: Pair;
  qos_level: string;
  corrections: number;
}

interface Correction {
  time: string;
  action: string;
  task_id?: string;
  cause?: string;
  reason: string;
}

interface Report {
  node: string;
  peer: string;
  on: boolean;
  qos: boolean;
  now: Sample;
  past: Sample[] | null;
  corrections: Correction[] | null;
  totals: { violations: number; predictions: number; predictions_missed: number };
}

const spans = { "1 h": "1h", "6 h": "6h", "24 h": "24h" };

const lines: Line[] = [
  { title: "allocated", color: "dim" },
  { title: "used", color: "accent", fill: true },
];
const lentLines: Line[] = [
  ...lines,
  { title: "predicted peak", color: "accent", dash: [4, 3] },
  { title: "revocable", color: "warn" },
  { title: "revocable in use", color: "warn", fill: true },
];

/** NodeOversubscription shows a node's oversubscription history. */
export function NodeOversubscription({ node, title }: { node: string; title: string }) {
  const [since, choose] = useState<keyof typeof spans>("1 h");
  const { value: r, failure } = usePoll<Report>(
    `muster/v1/oversubscription?${new URLSearchParams({ node, since: spans[since], points: "240" })}`,
    10_000,
  );
  if (!r) return failure && failure.status !== 503 ? <Problem failure={failure} /> : null;
  const all = [...(r.past ?? []), r.now];
  const times = all.map(s => Date.parse(s.time) / 1000);
  const of = (which: keyof Pair) => {
    const values = [all.map(s => s.allocated[which]), all.map(s => s.used[which])];
    if (r.on)
      values.push(
        ...(["predicted_peak", "revocable", "revocable_used"] as const).map(name => all.map(s => s[name][which])),
      );
    return values;
  };
  return (
    <Section
      title={title}
      aside={
        <span class="choice" role="group" aria-label="Time range">
          {(Object.keys(spans) as (keyof typeof spans)[]).map(s => (
            <button aria-pressed={s === since} onClick={() => choose(s)}>
              {s}
            </button>
          ))}
        </span>
      }
    >
      <div class="charts">
        <Chart title="CPUs" times={times} lines={r.on ? lentLines : lines} values={of("cpus")} unit={v => number(v)} />
        <Chart
          title="Memory"
          times={times}
          lines={r.on ? lentLines : lines}
          values={of("mem_bytes")}
          unit={bytes}
          binary
        />
      </div>
    </Section>
  );
}

export function Oversubscription() {
  const { value, failure } = usePoll<{ nodes: Report[]; away: { node: string; reason: string }[] }>(
    "muster/v1/oversubscription?node=*&since=1h&points=1",
    10_000,
  );
  const [picked, pick] = useState<string>();
  if (!value) return failure ? <Problem failure={failure} /> : <Loading />;
  const corrections = value.nodes
    .flatMap(r => (r.corrections ?? []).map(c => ({ ...c, node: r.node, peer: r.peer })))
    .sort((a, b) => Date.parse(b.time) - Date.parse(a.time));
  const chosen = value.nodes.find(r => r.peer === picked) ?? value.nodes.find(r => r.on);
  const on = value.nodes.some(r => r.on);
  const amounts: [string, keyof Sample][] = [
    ["Allocated", "allocated"],
    ["Used", "used"],
    ...(on
      ? ([
          ["Revocable", "revocable"],
          ["Revocable allocated", "revocable_allocated"],
        ] as [string, keyof Sample][])
      : []),
  ];
  return (
    <>
      <h1>Oversubscription</h1>
      <p class="intro">
        Idle resources are offered to other tasks as revocable resources, and reclaimed when
        needed.
      </p>
      {!on && <p class="none">No node offers revocable resources, because the “oversubscription” setting is off.</p>}
      <div class="scroll">
        <table class="rows">
          <caption>Nodes with oversubscription</caption>
          <thead>
            <tr>
              <th scope="col">Node</th>
              {amounts.map(([title]) => (
                <th scope="col" class="figures">
                  {title}
                </th>
              ))}
              {on && (
                <>
                  <th scope="col">QoS state</th>
                  <th scope="col" class="figures">
                    Violations
                  </th>
                  <th scope="col" class="figures">
                    Corrections
                  </th>
                </>
              )}
            </tr>
          </thead>
          <tbody>
            {value.nodes.map(r => (
              <tr key={r.peer} class={r === chosen ? "chosen" : ""}>
                <td class="main">
                  <a href={to(["node", r.peer])}>{r.node}</a>
                  {r !== chosen && (
                    <button class="link" onClick={() => pick(r.peer)}>
                      history
                    </button>
                  )}
                </td>
                {amounts.map(([title, which]) => {
                  const p = r.now[which] as Pair;
                  return (
                    <td class="figures" data-title={title}>
                      {number(p.cpus)} CPUs, {bytes(p.mem_bytes)}
                    </td>
                  );
                })}
                {on && (
                  <>
                    <td>
                      {r.on ? (
                        r.qos ? (
                          <State of={r.now.qos_level} />
                        ) : (
                          "off"
                        )
                      ) : (
                        <span class="dim">no revocable resources</span>
                      )}
                    </td>
                    <td class="figures">{r.totals.violations}×</td>
                    <td class="figures">{r.now.corrections}×</td>
                  </>
                )}
              </tr>
            ))}
            {value.away.map(a => (
              <tr key={a.node}>
                <td>{a.node}</td>
                <td colSpan={7} class="why bad">
                  {a.reason}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {chosen && <NodeOversubscription key={chosen.peer} node={chosen.peer} title={chosen.node} />}
      {corrections.length > 0 && (
        <Section title="QoS corrections">
          <div class="scroll">
            <table class="rows">
              <caption>Corrections</caption>
              <tbody>
                {corrections.slice(0, 20).map(c => (
                  <tr key={c.time + c.node + c.task_id}>
                    <td>
                      <Ago at={Date.parse(c.time) / 1000} />
                    </td>
                    <td>
                      <a href={to(["node", c.peer])}>{c.node}</a>
                    </td>
                    <td>{c.action}</td>
                    <td>{c.task_id ?? "all revocable tasks"}</td>
                    <td class="why">
                      {c.reason}
                      {c.cause && ` for ${c.cause}`}
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        </Section>
      )}
    </>
  );
}
