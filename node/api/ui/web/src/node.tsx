// Detail view of a node: its health, tasks and oversubscription.
import { useState } from "preact/hooks";
import { usePoll, useRows } from "./api";
import { NodeActions } from "./fleet/actions";
import { Address, DiskUsage, NodeState, ServiceHealth } from "./fleet/cells";
import { useIdentity } from "./identity";
import { NodeLog, NodeSettings } from "./nodedaemon";
import { NodeHistory } from "./nodehistory";
import { to } from "./route";
import { NodeOversubscription } from "./oversubscription";
import { bytes, megabytes, number } from "./format";
import { Ago, Fact, Facts, Loading, Problem, Section, Taken, TaskLink } from "./parts";
import { TaskList } from "./tasks";
import type { NodeRow, TaskUsage, Usage } from "./types";

export function OneNode({ id }: { id: string }) {
  const { value, failure } = useRows<NodeRow>("node-table", { id });
  const n = value?.rows[0];
  const [result, setResult] = useState("");
  const { may } = useIdentity();
  const { value: usage } = usePoll<Usage>(
    n && n.state !== "silent" && may.viewCluster ? `muster/v1/usage?machine=true&node=${encodeURIComponent(id)}` : null,
    3000,
  );
  if (!value) return failure ? <Problem failure={failure} /> : <Loading />;
  if (!n) return <p class="none">Node not found. It may have left the cluster.</p>;
  return (
    <>
      <div class="title">
        <h1>{n.name}</h1>
        <NodeState of={n} />
        {!!n.since && (
          <span class="dim">
            {n.state === "up" && "online "}for <Ago at={n.since} />
          </span>
        )}
        <NodeActions nodes={[n]} onDone={setResult} />
      </div>
      {result && (
        <p class="reason good" role="status">
          {result}
        </p>
      )}
      <Problem failure={failure} />
      {n.ill && <p class="reason bad">{n.ill}</p>}
      {n.state === "silent" && (
        <p class="reason bad">
          This node is not responding to other nodes. Its machine, network or daemon is down. Its tasks may still be
          running.
        </p>
      )}
      <Facts>
        <Fact name="Services">
          <ServiceHealth of={n} />
        </Fact>
        <Fact name="Machine load">
          {usage?.machine &&
            `${number(usage.machine.cpus_used)} of ${usage.machine.cpus} CPUs, ` +
              `${bytes(usage.machine.mem_used_bytes)} of ${bytes(usage.machine.mem_bytes)}`}
        </Fact>
        <Fact name="CPUs allocated">{n.total && <Taken of={n.allocated} total={n.total} which="cpus" />}</Fact>
        <Fact name="Memory allocated">{n.total && <Taken of={n.allocated} total={n.total} which="mem" />}</Fact>
        <Fact name="Disk used">{n.disk && <DiskUsage of={n} />}</Fact>
        <Fact name="Disk allocated">
          {n.total?.disk && `${megabytes(n.allocated?.disk ?? 0)} of ${megabytes(n.total.disk)}`}
        </Fact>
        <Fact name="GPUs">{n.total?.gpus && `${number(n.allocated?.gpus ?? 0)} of ${number(n.total.gpus)}`}</Fact>
        <Fact name="Offered">
          {n.offered &&
            (n.offered.cpus > 0 || n.offered.mem > 0) &&
            `${number(n.offered.cpus)} CPUs, ${megabytes(n.offered.mem)}`}
        </Fact>
        <Fact name="Quorum role">{n.role}</Fact>
        <Fact name="Host name">{n.hostname}</Fact>
        <Fact name="Address">{n.address && <Address of={n} />}</Fact>
        <Fact name="Public address">{n.public_address}</Fact>
        <Fact name="Site">{n.site_name && <a href={to(["sites"], { site: n.site })}>{n.site_name}</a>}</Fact>
        <Fact name="Zone">{n.zone}</Fact>
        <Fact name="Pool">{n.pool}</Fact>
        <Fact name="Labels">{n.labels?.join(", ")}</Fact>
        <Fact name="Attributes">{n.attributes?.join(", ")}</Fact>
        <Fact name="Version">{n.version}</Fact>
        <Fact name="Operating system">{n.os}</Fact>
        <Fact name="Agent">{n.agent && <code>{n.agent}</code>}</Fact>
        <Fact name="Peer">{n.peer && <code>{n.peer}</code>}</Fact>
      </Facts>
      {n.peer && may.viewCluster && <NodeHistory peer={n.peer} />}
      {usage && usage.tasks.length > 0 && <Users tasks={usage.tasks} />}
      {n.state !== "silent" && may.viewCluster && (
        <NodeOversubscription node={n.peer ?? id} title="Allocated and used" />
      )}
      {n.agent && (
        <>
          <Section title="Tasks">
            <TaskList plain without="Node" query={{ agent: n.agent }} none="No running tasks on this node." />
          </Section>
          <Section title="Finished tasks">
            <TaskList
              plain
              without="Node"
              limit={20}
              query={{ agent: n.agent, ended: "1" }}
              none="No recently finished tasks on this node."
            />
          </Section>
        </>
      )}
      {n.peer && n.state !== "silent" && may.viewCluster && <NodeSettings peer={n.peer} />}
      {n.peer && n.state !== "silent" && may.manageCluster && <NodeLog key={n.peer} peer={n.peer} />}
    </>
  );
}

/** Users lists the tasks with the highest memory or CPU usage. */
function Users({ tasks }: { tasks: TaskUsage[] }) {
  const [by, set] = useState<"mem" | "cpus">("mem");
  const top = [...tasks]
    .filter(t => !t.pod)
    .sort((a, b) => (by === "mem" ? b.mem_working_set_bytes - a.mem_working_set_bytes : b.cpus - a.cpus));
  return (
    <Section
      title="Usage by task"
      aside={
        <span class="choice" role="group" aria-label="Sort by">
          <button aria-pressed={by === "mem"} onClick={() => set("mem")}>
            memory
          </button>
          <button aria-pressed={by === "cpus"} onClick={() => set("cpus")}>
            CPUs
          </button>
        </span>
      }
    >
      <div class="scroll">
        <table class="rows">
          <caption>Usage by task</caption>
          <thead>
            <tr>
              <th scope="col">Task</th>
              <th scope="col">Memory used</th>
              <th scope="col">CPUs used</th>
            </tr>
          </thead>
          <tbody>
            {top.slice(0, 10).map(t => (
              <tr key={t.container_id}>
                <td class="main">
                  <TaskLink framework={t.framework_id} id={t.task_id} />
                </td>
                <td data-title="Memory">
                  <Taken
                    of={{ cpus: 0, mem: t.mem_working_set_bytes / 2 ** 20 }}
                    total={{ cpus: 0, mem: t.mem_allocated_bytes / 2 ** 20 }}
                    which="mem"
                  />
                </td>
                <td data-title="CPUs">
                  <Taken of={{ cpus: t.cpus, mem: 0 }} total={{ cpus: t.cpus_allocated, mem: 0 }} which="cpus" />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {top.length > 10 && (
        <p class="rest">
          Top 10 of {number(top.length)}, {bytes(top.reduce((sum, t) => sum + t.mem_working_set_bytes, 0))} in total
        </p>
      )}
    </Section>
  );
}
