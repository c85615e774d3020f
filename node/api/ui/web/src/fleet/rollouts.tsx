// Node rollouts: upgrades, settings, restarts and reboots. The server decides which verbs apply.
import { useState } from "preact/hooks";
import { Act } from "../act";
import { send, usePoll } from "../api";
import { number, secondsOf } from "../format";
import { useIdentity } from "../identity";
import { Table, type Column } from "../list";
import { Ago, Meter, NodeLink, Pending, Problem } from "../parts";
import { abbreviate, NodeNames } from "./cells";

const path = "muster/v1/rollouts";

interface Progress {
  peer: string;
  name: string;
  state: string;
  reason?: string;
}

interface Rollout {
  kind: string;
  target: string;
  state: string;
  reason?: string;
  started?: string;
  wave?: number;
  waves?: number;
  actions?: string[] | null;
  nodes?: Progress[] | null;
}

// The states of a node, in the order in which they need attention.
const nodeTones: Record<string, string> = {
  failed: "bad",
  retrying: "warn",
  restarting: "info",
  preparing: "info",
  offline: "warn",
  waiting: "",
  skipped: "",
  done: "good",
  current: "good",
};

const toneOf = (r: Rollout) => ({ running: "info", stopped: "bad", complete: "good", canceled: "" })[r.state] ?? "warn";
const isActive = (r: Rollout) => !["none", "complete", "canceled"].includes(r.state);
const isDone = (n: Progress) => n.state === "done" || n.state === "current";
const isDue = (n: Progress) => !isDone(n) && n.state !== "skipped";

/** titleOf replaces a list of peer IDs, by which the UI selects nodes, with names. */
const titleOf = (r: Rollout) =>
  (r.target || r.kind)
    .replace(/node 12D3KooW\w*( or \w+)*/, () => abbreviate(r.nodes?.map(n => n.name) ?? [], 3))
    .replace(/^./, first => first.toUpperCase());

function Summary({ of: r }: { of: Rollout }) {
  const nodes = r.nodes ?? [];
  const done = nodes.filter(isDone).length;
  const failed = nodes.filter(n => n.state === "failed").length;
  return (
    <span class="taken">
      <span class={`state ${toneOf(r)}`}>{r.state}</span>
      <Meter part={done} whole={nodes.length} label="Progress" />
      {number(done)} of {number(nodes.length)} done{!!r.waves && `, wave ${r.wave} of ${r.waves}`}
      {failed > 0 && <b class="bad">{number(failed)} failed</b>}
    </span>
  );
}

/** ActiveRollouts links to the unfinished rollouts. Their page reports errors. */
export function ActiveRollouts() {
  const { value } = usePoll<Rollout[]>(useIdentity().may.manageCluster ? path : null, 10_000);
  return (
    <>
      {value?.filter(isActive).map(r => (
        <p class={`reason title ${toneOf(r)}`}>
          <a href="#/rollouts">{titleOf(r)}</a>
          <Summary of={r} />
        </p>
      ))}
    </>
  );
}

export function Rollouts() {
  const { value, failure } = usePoll<Rollout[]>(path);
  const shown = value?.filter(r => r.state !== "none").sort((a, b) => +isActive(b) - +isActive(a));
  return (
    <>
      <h1>Node rollouts</h1>
      <p class="intro">
        Restart or reboot nodes from <a href="#/nodes">their table</a>. Start the other rollouts with{" "}
        <code>muster upgrade</code> and <code>muster node settings set</code>.
      </p>
      {shown ? <Problem failure={failure} /> : <Pending failure={failure} />}
      {shown?.length === 0 && <p class="none">No rollouts yet.</p>}
      {shown?.map(r => (
        <section class="card node-rollout" key={r.kind + r.started}>
          <header>
            <h2>{titleOf(r)}</h2>
            <Verbs of={r} />
          </header>
          <p class="title">
            <Summary of={r} />
            {r.started && (
              <span class="dim">
                started <Ago at={secondsOf(r.started)} /> ago
              </span>
            )}
          </p>
          {r.reason && <p class={`reason ${toneOf(r)}`}>{r.reason}</p>}
          <NodeProgress of={r} />
        </section>
      ))}
    </>
  );
}

const post = (r: Rollout, action: string, node?: Progress) =>
  send("POST", `${path}/${r.kind}/${action}`, node ? { selector: { nodes: [node.peer] } } : {});

const verbs = [
  { action: "resume", title: "Resume", affects: isDue, effect: "The rollout continues, and retries its failed nodes." },
  { action: "promote", title: "Promote", affects: isDue, effect: "The next wave of these remaining nodes starts." },
  { action: "cancel", title: "Cancel", affects: isDue, effect: "No more of these nodes start. Changed nodes stay changed." },
  {
    action: "rollback",
    title: "Roll back",
    affects: (n: Progress) => ["done", "restarting", "preparing"].includes(n.state),
    effect: "Changed nodes return to their previous release or settings, in waves.",
  },
];

function Verbs({ of: r }: { of: Rollout }) {
  return (
    <span class="actions">
      {r.actions?.includes("pause") && <Act title="Pause" work={() => post(r, "pause")} />}
      {verbs
        .filter(v => r.actions?.includes(v.action))
        .map(({ action, title, affects, effect }) => (
          <Act
            key={action}
            title={title}
            primary={action === "resume" || action === "promote"}
            danger={action === "rollback"}
            question={`${title} the ${r.kind} rollout?`}
            sure={`${title} the rollout`}
            dismiss="Close"
            work={() => post(r, action)}
          >
            {r.nodes?.some(affects) && <NodeNames names={r.nodes.filter(affects).map(n => n.name)} />}
            {effect}
          </Act>
        ))}
    </span>
  );
}

function NodeProgress({ of: r }: { of: Rollout }) {
  const [chosen, choose] = useState("");
  const [limit, setLimit] = useState(10);
  const order = Object.keys(nodeTones);
  const all = (r.nodes ?? []).toSorted((a, b) => order.indexOf(a.state) - order.indexOf(b.state));
  const states = [...new Set(all.map(n => n.state))];
  const rows = states.includes(chosen) ? all.filter(n => n.state === chosen) : all;
  const maySkip = (n: Progress) => isDue(n) && r.actions?.includes("skip");
  const skip = (n: Progress) => (
    <Act title="Skip" question={`Skip ${n.name}?`} sure="Skip the node" work={() => post(r, "skip", n)}>
      The rollout continues without this node.
    </Act>
  );
  const columns: Column<Progress>[] = [
    { title: "Node", cell: n => <NodeLink id={n.peer} name={n.name} /> },
    { title: "State", cell: n => <span class={`state ${nodeTones[n.state] ?? ""}`}>{n.state}</span> },
    { title: "Reason", has: n => n.reason, cell: n => <span class="why">{n.reason}</span> },
    { title: "Action", phone: "bare", figures: true, has: maySkip, cell: n => maySkip(n) && skip(n) },
  ];
  if (all.length === 0) return null;
  return (
    <>
      {states.length > 1 && (
        <span class="filters" role="group" aria-label="States">
          {states.map(state => (
            <button
              key={state}
              class={`filter ${nodeTones[state] ?? ""}`}
              aria-pressed={state === chosen}
              onClick={() => choose(state === chosen ? "" : state)}
            >
              {state} <b>{number(all.filter(n => n.state === state).length)}</b>
            </button>
          ))}
        </span>
      )}
      <Table caption={titleOf(r)} columns={columns} rows={rows.slice(0, limit)} keyOf={n => n.peer} />
      {rows.length > limit && (
        <p class="rest">
          {number(limit)} of {number(rows.length)} <button onClick={() => setLimit(limit + 200)}>Show more</button>
        </p>
      )}
    </>
  );
}
