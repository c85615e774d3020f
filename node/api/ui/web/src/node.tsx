// Detail view of a node: its health, tasks and oversubscription.
import { useState } from "preact/hooks";
import { Failure, failureOf, send, usePoll, useRows } from "./api";
import { Lent } from "./lending";
import { bytes, megabytes, number, plural } from "./format";
import { Ago, Fact, Facts, Loading, Problem, Section, State, Taken, TaskLink } from "./parts";
import { TaskList } from "./tasks";
import type { NodeRow, TaskUsage, Usage } from "./things";

export function OneNode({ id }: { id: string }) {
  const { value, failure } = useRows<NodeRow>("nodes", { id });
  const n = value?.rows[0];
  const { value: usage } = usePoll<Usage>(n && n.state !== "silent" ? `muster/v1/usage?node=${encodeURIComponent(id)}` : null, 3000);
  if (!value) return failure ? <Problem failure={failure} /> : <Loading />;
  if (!n) return <p class="none">Node not found. It may have left the cluster.</p>;
  return (
    <>
      <div class="title">
        <h1>{n.name}</h1>
        <State of={n.state} />
        <span class="dim">
          for <Ago at={n.since} />
        </span>
        {n.agent && <Orders node={n} />}
      </div>
      <Problem failure={failure} />
      {n.ill && <p class="reason bad">{n.ill}</p>}
      {n.state === "silent" && <p class="reason bad">This node is not responding to other nodes. Its machine, network or daemon is down. Its tasks may still be running.</p>}
      <Facts>
        <Fact name="CPUs">{n.total && <Taken of={n.allocated} total={n.total} which="cpus" />}</Fact>
        <Fact name="Memory">{n.total && <Taken of={n.allocated} total={n.total} which="mem" />}</Fact>
        <Fact name="Disk">{n.total?.disk && `${megabytes(n.allocated?.disk ?? 0)} of ${megabytes(n.total.disk)}`}</Fact>
        <Fact name="GPUs">{n.total?.gpus && `${number(n.allocated?.gpus ?? 0)} of ${number(n.total.gpus)}`}</Fact>
        <Fact name="Offered">{n.offered && (n.offered.cpus > 0 || n.offered.mem > 0) && `${number(n.offered.cpus)} CPUs, ${megabytes(n.offered.mem)}`}</Fact>
        <Fact name="Quorum role">{n.role}</Fact>
        <Fact name="Host name">{n.hostname}</Fact>
        <Fact name="Address">{n.address}</Fact>
        <Fact name="Zone">{n.zone}</Fact>
        <Fact name="Version">{n.version}</Fact>
        <Fact name="Agent">{n.agent && <code>{n.agent}</code>}</Fact>
        <Fact name="Peer">{n.peer && <code>{n.peer}</code>}</Fact>
      </Facts>
      {usage && usage.tasks.length > 0 && <Users tasks={usage.tasks} />}
      {n.state !== "silent" && <Lent node={n.peer ?? id} title="Allocated and used" />}
      {n.agent && (
        <>
          <Section title="Tasks">
            <TaskList plain without="Node" query={{ agent: n.agent }} none="No running tasks on this node." />
          </Section>
          <Section title="Finished tasks">
            <TaskList plain without="Node" limit={20} query={{ agent: n.agent, ended: "1" }} none="No recently finished tasks on this node." />
          </Section>
        </>
      )}
    </>
  );
}

/** Users lists the tasks with the highest memory or CPU usage. */
function Users({ tasks }: { tasks: TaskUsage[] }) {
  const [by, set] = useState<"mem" | "cpus">("mem");
  const top = [...tasks].filter(t => !t.pod).sort((a, b) => (by === "mem" ? b.mem_working_set_bytes - a.mem_working_set_bytes : b.cpus - a.cpus));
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
        <table>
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
                <td>
                  <TaskLink framework={t.framework_id} id={t.task_id} />
                </td>
                <td>
                  <Taken of={{ cpus: 0, mem: t.mem_working_set_bytes / 2 ** 20 }} total={{ cpus: 0, mem: t.mem_allocated_bytes / 2 ** 20 }} which="mem" />
                </td>
                <td>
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

function Orders({ node }: { node: NodeRow }) {
  const [failure, fail] = useState<Failure>();
  const call = async (type: string) => {
    fail(undefined);
    try {
      await send("POST", "api/v1", { type, [type.toLowerCase()]: { agent_id: { value: node.agent } } });
    } catch (e) {
      fail(failureOf(e));
    }
  };
  const off = ["draining", "drained", "deactivated"].includes(node.state);
  return (
    <span class="actions">
      <Problem failure={failure} />
      {off ? (
        <button onClick={() => call("REACTIVATE_AGENT")}>Reactivate</button>
      ) : (
        <button title={`Stop all tasks on ${node.name} and prevent new ones from starting`} onClick={() => confirm(`Drain ${node.name}? Its ${plural(node.tasks, "task")} will be stopped, and no new tasks will start on it until it is reactivated.`) && call("DRAIN_AGENT")}>
          Drain
        </button>
      )}
    </span>
  );
}
