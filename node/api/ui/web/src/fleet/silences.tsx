// Silences, which suppress the alerts of some problems for a limited time.
import { Act } from "../act";
import { send, usePoll, useRows } from "../api";
import { secondsOf } from "../format";
import { useIdentity } from "../identity";
import { Table, type Column } from "../list";
import { Clock, Problem, Section } from "../parts";
import type { Group } from "../problems";
import { to } from "../route";
import type { NodeRow, Selector } from "../types";
import { abbreviate, NodeNames } from "./cells";

const path = "muster/v1/silences";

interface Scope {
  kind?: string;
  service?: string;
  job?: string;
  framework?: string;
  selector?: Selector;
}

interface Silence extends Scope {
  id: string;
  comment?: string;
  author?: string;
  until: string;
}

/** workloadOf names the service, group, job or framework of a scope, if it has one. */
const workloadOf = (s: Scope) => (s.job ? `job ${s.job}` : s.framework ? `framework ${s.framework}` : s.service);

/** useMaySilence follows the API: deployers may silence only workloads. */
function useMaySilence(scope: Scope) {
  const { may, role } = useIdentity();
  return may.manageCluster || (role === "deployer" && !!workloadOf(scope));
}

const maxNodes = 200; // per silence, to stay below the API's limit on request size

export async function addSilence(scope: Scope, form: FormData) {
  const silence = { ...scope, duration: form.get("duration"), comment: form.get("comment") };
  const nodes = scope.selector?.nodes;
  if (!nodes) return void (await send("POST", path, silence));
  for (let i = 0; i < nodes.length; i += maxNodes)
    await send("POST", path, { ...silence, selector: { nodes: nodes.slice(i, i + maxNodes) } });
}

export const SilenceFields = () => (
  <>
    <label class="stacked">
      Duration
      <select name="duration">
        <option value="2h">2 hours</option>
        <option value="8h">8 hours</option>
        <option value="24h">1 day</option>
        <option value="168h">1 week</option>
      </select>
    </label>
    <label class="stacked">
      Comment
      <input name="comment" autocomplete="off" />
    </label>
  </>
);

/** SilenceGroup silences a group of problems on its current nodes, or shows when its silence expires. */
export function SilenceGroup({ group: { kind, subject, nodes, silence, severity } }: { group: Group }) {
  const scope: Scope = { kind };
  if (subject.type === "service") scope.service = subject.name;
  if (subject.type === "job") scope.job = subject.name;
  if (subject.type === "framework" || subject.type === "task") scope.framework = subject.framework ?? subject.id!;
  if (nodes) scope.selector = { nodes };
  const allowed = useMaySilence(scope);
  if (silence)
    return (
      <span class="state">
        silenced until <Clock at={secondsOf(silence.until)} />
      </span>
    );
  if (!allowed || severity === "info" || kind === "no_leader") return null;
  return (
    <Act
      title="Silence"
      question="Silence these alerts?"
      sure="Silence the alerts"
      fields={<SilenceFields />}
      work={form => addSilence(scope, form)}
    >
      {nodes && <NodeNames names={nodes} />}
      Webhooks will report no <code>{kind}</code> problem{workloadOf(scope) && ` of ${workloadOf(scope)}`}{" "}
      {nodes ? "on these nodes. Other nodes still alert." : "anywhere in the cluster."}
    </Act>
  );
}

/** SelectedNodes shows names instead of peer IDs. It looks up only those that it shows. */
function SelectedNodes({ nodes }: { nodes: string[] }) {
  const shown = 4;
  const { value } = useRows<NodeRow>("node-table", { name: nodes.slice(0, shown).join() }, 60_000);
  const names = nodes.map(id => value?.rows.find(n => n.peer === id)?.name ?? id);
  return <a href={to(["nodes"], { name: nodes.join() })}>{abbreviate(names, shown)}</a>;
}

const columns: Column<Silence>[] = [
  { title: "Problems", phone: "main", cell: s => [s.kind ?? "All problems", s.service && ` of ${workloadOf(s)}`] },
  {
    title: "Nodes",
    cell: ({ selector: { nodes, pools = [], labels = {} } = {} }) => {
      const terms = [...pools.map(pool => `pool ${pool}`), ...Object.entries(labels).map(label => label.join("="))];
      return nodes ? [<SelectedNodes nodes={nodes} />, terms.map(term => `, ${term}`)] : terms.join(", ") || "all";
    },
  },
  { title: "Until", cell: s => <Clock at={secondsOf(s.until)} /> },
  { title: "By", has: s => s.author, cell: s => s.author },
  { title: "Comment", has: s => s.comment, cell: s => <span class="why">{s.comment}</span> },
  { title: "Action", phone: "side", figures: true, cell: s => <Remove silence={s} /> },
];

function Remove({ silence }: { silence: Silence }) {
  if (!useMaySilence(silence)) return null;
  return <Act title="Remove" work={() => send("DELETE", `${path}/${encodeURIComponent(silence.id)}`)} />;
}

export function Silences() {
  const { value, failure } = usePoll<Silence[] | null>(path, 10_000);
  const without = useIdentity().may.deploy ? "" : "Action";
  if (!value?.length) return null;
  return (
    <Section title="Silences">
      <Problem failure={failure} />
      <Table caption="Silences" columns={columns} without={without} rows={value} keyOf={s => s.id} />
    </Section>
  );
}
