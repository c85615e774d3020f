// CSI volumes and the health of their plugins.
import { usePoll } from "../api";
import { bytes } from "../format";
import { useIdentity } from "../identity";
import { Table, type Column } from "../list";
import { NodeLink, Problem, Section, State } from "../parts";

interface Volume {
  plugin: string;
  id: string;
  name?: string;
  size?: number;
  capability: { accessMode: string };
  deleting?: boolean;
  claims?: { node: string; agent: string }[];
  problem?: string;
}

interface Plugin {
  name: string;
  type: string;
  driver?: string;
  problem?: string;
  on: { node: string; agent: string };
}

const stateOf = (v: Volume) =>
  v.problem ? "degraded" : v.deleting ? "deleting" : v.claims?.length ? "attached" : "available";

const volumeColumns: Column<Volume>[] = [
  { title: "Volume", cell: v => v.name ?? v.id },
  { title: "State", cell: v => <State of={stateOf(v)} /> },
  { title: "Plugin", cell: v => v.plugin },
  { title: "Size", figures: true, cell: v => !!v.size && bytes(v.size) },
  { title: "Access", minor: true, cell: v => v.capability.accessMode.toLowerCase().replaceAll("_", " ") },
  { title: "Used on", cell: v => v.claims?.slice(0, 5).map(c => <NodeLink id={c.agent} name={c.node} />) },
  { title: "Problem", has: v => v.problem, cell: v => <span class="why">{v.problem}</span> },
];

const pluginColumns: Column<Plugin>[] = [
  { title: "Plugin", cell: p => p.name },
  { title: "State", cell: p => <State of={p.problem ? "unhealthy" : "healthy"} /> },
  { title: "Type", cell: p => p.type },
  { title: "Node", cell: p => <NodeLink id={p.on.agent} name={p.on.node} /> },
  { title: "Driver", minor: true, cell: p => p.driver },
  { title: "Problem", has: p => p.problem, cell: p => <span class="why">{p.problem}</span> },
];

const maxRows = 100;

/** CSIVolumes lists all volumes and plugins, or only the named volumes. It shows nothing if CSI is not in use. */
export function CSIVolumes({ only }: { only?: string[] }) {
  const { may } = useIdentity();
  const { value, failure } = usePoll<{ volumes: Volume[] | null; plugins: Plugin[] | null }>(
    may.viewCluster ? "muster/v1/csi" : null,
    10_000,
  );
  const volumes = value?.volumes?.filter(v => !only || only.includes(v.name ?? v.id)) ?? [];
  const plugins = only ? [] : (value?.plugins?.toSorted((a, b) => Number(!a.problem) - Number(!b.problem)) ?? []);
  const rest = (n: number) =>
    n > maxRows && (
      <p class="rest">
        The first {maxRows} of {n}. <code>muster volume csi list</code> lists all.
      </p>
    );
  return (
    <>
      <Problem failure={failure} />
      {volumes.length > 0 && (
        <Section title="CSI volumes">
          <Table
            caption="CSI volumes"
            columns={volumeColumns}
            rows={volumes.slice(0, maxRows)}
            keyOf={v => v.plugin + " " + v.id}
          />
          {rest(volumes.length)}
        </Section>
      )}
      {plugins.length > 0 && (
        <Section title="CSI plugins">
          <Table
            caption="CSI plugins"
            columns={pluginColumns}
            rows={plugins.slice(0, maxRows)}
            keyOf={p => p.name + p.type + p.on.agent}
          />
          {rest(plugins.length)}
        </Section>
      )}
    </>
  );
}
