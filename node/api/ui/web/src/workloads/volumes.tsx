// Persistent volumes: those of all services, and those of one service.
import { url, usePoll } from "../api";
import { megabytes } from "../format";
import { useIdentity } from "../identity";
import { Table, type Column } from "../list";
import { AgentLink } from "../nodename";
import { Ago, Pending, Section, State } from "../parts";
import { CSIVolumes } from "./csi";
import { Backups, Moves, ofService, Owner } from "./transfers";
import type { App, Mount } from "./types";

/** VolumeSet holds the persistent volumes of one instance. */
interface VolumeSet {
  instanceId: string;
  serviceId: string;
  index?: number;
  state: string;
  host: string;
  agentId: string;
  volumes: { containerPath: string; size?: number }[];
  copyOf?: number;
  time?: string; // of the data in a copy
  frozenSeconds?: number; // by the last pass
  diverged?: boolean;
  ready?: boolean;
  notReady?: string; // why a recovery from this standby copy would not work
  remedy?: string;
  replaces?: string; // the copy is for the machine that replaces this node
}

/** copyId returns the ID that the commands of `muster volume` accept. */
const copyId = (v: VolumeSet) => v.instanceId.split(".instance-").pop()!.slice(0, 8);

function CopyNote({ of: v }: { of: VolumeSet }) {
  if (v.diverged) return <span class="why bad">Has writes that the live volume lacks</span>;
  if (v.notReady) return <span class="why bad">{`Not ready: ${v.notReady}${v.remedy ? "; " + v.remedy : ""}`}</span>;
  return <span class="why">{v.ready && (v.replaces ? `Ready for a replacement of ${v.replaces}` : "Ready")}</span>;
}

export const hasData = (a: App) => !!(a.container?.volumes ?? a.pod?.volumes)?.some(v => v.persistent);

export const hasGroupVolumes = (a: App) => !!a.container?.volumes?.some(v => v.groupVolume);

const columns: Column<VolumeSet>[] = [
  { title: "Service", cell: v => <Owner id={v.serviceId} /> },
  { title: "State", cell: v => <State of={v.state} /> },
  { title: "Instance", cell: v => (v.index ?? v.copyOf) !== undefined && `#${v.index ?? v.copyOf}` },
  { title: "Node", cell: v => <AgentLink id={v.agentId} host={v.host} /> },
  {
    title: "Volumes",
    cell: v => v.volumes.map(l => l.containerPath + (l.size ? ` (${megabytes(l.size)})` : "")).join(", "),
  },
  { title: "Copy", cell: v => <code>{copyId(v)}</code> },
  { title: "Age", figures: true, cell: v => v.time && <Ago at={Date.parse(v.time) / 1000} /> },
  { title: "Last freeze", figures: true, cell: v => !!v.frozenSeconds && `${v.frozenSeconds.toFixed(2)} s` },
  { title: "Note", cell: v => <CopyNote of={v} /> },
];

const maxRows = 500;

function PersistentVolumes({ service }: { service?: string }) {
  const query = { ...ofService(service), groupVolumes: "true" };
  const { value, failure } = usePoll<{ volumes: VolumeSet[] }>(url("v2/volumes", query), 5000);
  if (!value) return <Pending failure={failure} />;
  if (value.volumes.length === 0 && service) return <p class="none">No copies are tracked yet.</p>;
  if (value.volumes.length === 0)
    return (
      <p class="none">
        No persistent volumes. A service gets one for each instance if it declares{" "}
        <code>container.volumes[].persistent</code>.
      </p>
    );
  return (
    <>
      <Table
        caption="Persistent volumes"
        columns={columns}
        without={value.volumes.every(v => v.serviceId === service) ? "Service" : ""}
        rows={value.volumes.slice(0, maxRows)}
        keyOf={v => v.instanceId}
      />
      {value.volumes.length > maxRows && (
        <p class="rest">
          The first {maxRows} of {value.volumes.length}. A service's page lists its own.
        </p>
      )}
    </>
  );
}

export function Volumes() {
  return (
    <>
      <h1>Volumes</h1>
      <Moves mayChange={!!useIdentity().may.deploy} />
      <Section title="On nodes">
        <PersistentVolumes />
      </Section>
      <Backups />
      <CSIVolumes />
    </>
  );
}

function sourceOf(m: Mount): string {
  if (m.persistent) return `persistent volume of ${megabytes(m.persistent.size)}`;
  if (m.groupVolume) return `group volume ${m.groupVolume}`;
  if (m.external) return `${m.external.provider === "csi" ? "CSI" : "external"} volume ${m.external.name}`;
  return m.secret ? `secret ${m.secret}` : m.config ? `config ${m.config}` : (m.hostPath ?? "");
}

const mountColumns: Column<Mount>[] = [
  { title: "Path", cell: m => <code>{m.containerPath}</code> },
  { title: "Access", cell: m => (m.mode === "RW" ? "read-write" : "read-only") },
  { title: "Source", cell: sourceOf },
];

export function ServiceVolumes({ app: a }: { app: App }) {
  const mounts = a.container?.volumes ?? [];
  const csi = mounts.flatMap(m => (m.external?.provider === "csi" ? m.external.name : []));
  return (
    <>
      {(hasData(a) || hasGroupVolumes(a)) && (
        <Section title="Persistent volumes">
          <PersistentVolumes service={a.id} />
        </Section>
      )}
      {(a.backup || hasGroupVolumes(a)) && <Backups service={a.id} />}
      {csi.length > 0 && <CSIVolumes only={csi} />}
      {mounts.length > 0 && (
        <Section title="Mounts">
          <Table caption="Mounts" columns={mountColumns} rows={mounts} keyOf={m => m.containerPath} />
        </Section>
      )}
    </>
  );
}
