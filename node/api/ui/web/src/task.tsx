// Detail view of a task: its definition, status and output.
import { useEffect, useRef, useState } from "preact/hooks";
import { Act } from "./act";
import { request, agentURL, send, usePoll } from "./api";
import { Files } from "./files";
import { megabytes, number, ownerOf, span, taskName } from "./format";
import { useIdentity } from "./identity";
import { Output } from "./logview";
import { containerOf, sandboxOf } from "./output";
import {
  Ago,
  Clock,
  Fact,
  Facts,
  FrameworkLink,
  JobLink,
  Loading,
  NodeLink,
  Problem,
  RoleLink,
  Section,
  ServiceLink,
  State,
} from "./parts";
import type { ContainerID, Status, Task, TaskPort, TaskView } from "./types";
import { Counters, UsageCard, useUsage } from "./usage";

const running = ["TASK_RUNNING", "TASK_KILLING"];
const ended = [
  "TASK_FINISHED",
  "TASK_FAILED",
  "TASK_KILLED",
  "TASK_ERROR",
  "TASK_LOST",
  "TASK_DROPPED",
  "TASK_GONE",
  "TASK_GONE_BY_OPERATOR",
];

export function OneTask({ framework, id }: { framework: string; id: string }) {
  const { value, failure } = usePoll<TaskView>(`muster/v1/browse/task?${new URLSearchParams({ framework, id })}`);
  const container = value && running.includes(value.task.state) ? containerOf(value.task) : undefined;
  const { may } = useIdentity();
  const usage = useUsage(value?.row.agent ?? "", may.viewCluster ? container?.value : undefined, value?.task.task_id.value);
  if (!value) return failure ? <Problem failure={failure} /> : <Loading />;
  const { row, task } = value;
  const over = ended.includes(task.state);
  const last = task.statuses?.at(-1);
  const owner = ownerOf(row.id);
  // The container and the sandbox of a Kubernetes pod's task are those of the whole Kubernetes node.
  const pod = task.labels?.labels?.some(l => l.key === "muster.cgroup" && l.value?.startsWith("kubepods/"));
  return (
    <>
      <div class="title">
        <h1>{taskName(row.id)}</h1>
        <State of={row.state} />
        <span class="dim">
          {over ? "" : "for "}
          <Ago at={row.since} />
          {over && " ago"}
        </span>
        <span class="actions">
          {container && may.exec && !pod && <Shell agent={row.agent} container={container} />}
          {!over && may.deploy && may.viewCluster && <Stop task={task} node={row.node} />}
        </span>
      </div>
      <Problem failure={failure} />
      {row.why && <p class={`reason ${over || row.state === "unhealthy" ? "bad" : ""}`}>{last?.message ?? row.why}</p>}
      <div class="sides">
        <div>
          <Facts>
            <Fact name="Service">{owner?.kind === "service" && <ServiceLink id={owner.id} />}</Fact>
            <Fact name="Job">{owner?.kind === "job" && <JobLink id={owner.id} />}</Fact>
            <Fact name="Name">{!owner && row.name !== row.id && row.name}</Fact>
            <Fact name="Node">
              <NodeLink id={row.agent} name={row.node} />
            </Fact>
            <Fact name="Framework">
              <FrameworkLink id={row.framework} name={row.framework_name} />
              {value.framework_gone && <span class="dim"> (removed)</span>}
            </Fact>
            <Fact name="Role">{row.role && <RoleLink name={row.role} />}</Fact>
            <Fact name="Allocated">
              {number(row.cpus, 3)} CPUs, {megabytes(row.mem)}
              {!!row.disk && `, ${megabytes(row.disk)} disk`}
              {!!row.gpus && `, ${row.gpus} GPUs`}
              {!!row.revocable_cpus && <span class="dim"> (revocable CPUs)</span>}
            </Fact>
            <Fact name="Ports">{value.ports?.map(p => <PortAddress of={p} />)}</Fact>
            <Fact name="Check">{check(task)}</Fact>
            <Fact name="Image">{task.container?.docker?.image ?? task.container?.mesos?.image?.docker?.name}</Fact>
            <Fact name="User">{task.user}</Fact>
            <Fact name="ID">{owner && <code>{row.id}</code>}</Fact>
            <Fact name="Labels">
              {task.labels?.labels?.map(l => (
                <code>{`${l.key}=${l.value ?? ""} `}</code>
              ))}
            </Fact>
          </Facts>
          <States list={task.statuses ?? []} over={over} />
        </div>
        <div>
          <UsageCard
            title="Resource usage"
            agents={row.state === "silent" ? [] : [row.agent]}
            tasks={{ framework, task: id, ...(owner && { [owner.kind]: owner.id }) }}
            allocated={row}
          >
            {usage && <Counters of={usage} />}
          </UsageCard>
          {pod ? (
            <p class="none">
              This is a Kubernetes pod. Read its logs with <code>kubectl logs -n {row.name.replace("/", " ")}</code>.
            </p>
          ) : (
            <Output sources={[{ id: row.id, agent: row.agent, sandbox: sandboxOf(task), label: row.node, live: !over }]} />
          )}
          {may.readFiles && !pod && <Files agent={row.agent} root={sandboxOf(task)} />}
        </div>
      </div>
    </>
  );
}

/** States shows a task's status history, with the duration and cause of each state. */
function States({ list, over }: { list: Status[]; over: boolean }) {
  if (list.length === 0) return null;
  return (
    <Section title="Status history">
      <ol class="states">
        {list.map((s, i) => {
          const next = list[i + 1]?.timestamp ?? (over ? undefined : Date.now() / 1000);
          const state = s.state.replace("TASK_", "").replaceAll("_", " ").toLowerCase();
          return (
            <li key={i}>
              <State of={state === "running" && s.healthy === false ? "unhealthy" : state} />
              {s.timestamp && <Clock at={s.timestamp} />}
              {s.timestamp && next && <span class="dim">{span(next - s.timestamp)}</span>}
              <span class="why">
                {s.message}
                {s.reason && <small> {by(s)}</small>}
              </span>
            </li>
          );
        })}
      </ol>
    </Section>
  );
}

const sources: Record<string, string> = {
  SOURCE_MASTER: "the leader",
  SOURCE_SLAVE: "its node",
  SOURCE_AGENT: "its node",
  SOURCE_EXECUTOR: "its executor",
};

function by(s: Status): string {
  const reason = s.reason!.replace("REASON_", "").replaceAll("_", " ").toLowerCase();
  return s.source ? `${reason}, reported by ${sources[s.source] ?? s.source}` : reason;
}

/** PortAddress links a port that a browser may reach. */
function PortAddress({ of: { name, address, udp, on_node } }: { of: TaskPort }) {
  const isRange = /-\d+$/.test(address);
  return (
    <p class="port">
      {name} {on_node && !udp && !isRange ? <a href={`http://${address}/`}>{address}</a> : address}
      {udp && "/udp"}
      {!on_node && <span class="dim"> (only in its network)</span>}
    </p>
  );
}

function check(task: Task) {
  const c = task.health_check;
  if (!c) return null;
  const healthy = task.statuses?.at(-1)?.healthy;
  const what = c.http
    ? `GET :${c.http.port ?? ""}${c.http.path ?? "/"}`
    : c.tcp
      ? `TCP :${c.tcp.port ?? ""}`
      : (c.command?.value ?? "");
  return (
    <>
      <State of={healthy === undefined ? "pending" : healthy ? "healthy" : "unhealthy"} /> <code>{what}</code> every{" "}
      {c.interval_seconds ?? 10} s
    </>
  );
}

function Stop({ task, node }: { task: Task; node: string }) {
  const stop = () => send("POST", "muster/v1/kill", { framework_id: task.framework_id, task_id: task.task_id });
  return (
    <Act title="Stop" danger after="Stopping …" work={stop} question="Stop this task?" sure="Stop the task">
      <b>{taskName(task.task_id.value)}</b> on <b>{node}</b> will be killed. Its framework is notified and may start a
      replacement.
    </Act>
  );
}

const call = (agent: string) => (body: BodyInit, headers: Record<string, string>, signal: AbortSignal) =>
  request(agentURL(agent, "api/v1"), { method: "POST", body, headers, signal });

// The shell starts in the sandbox, because Files lists only that.
const startShell = 'cd "$MESOS_SANDBOX" 2>/dev/null; export OLDPWD; exec $(command -v bash || command -v sh)';

function Shell({ agent, container }: { agent: string; container: ContainerID }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const box = useRef<HTMLDivElement>(null);
  const [open, setOpen] = useState(0);
  const [said, say] = useState("");
  const id = JSON.stringify(container);
  useEffect(() => {
    if (!open) return;
    let close = () => {};
    let gone = false;
    say("");
    dialog.current!.showModal();
    import("./terminal.js")
      .then(terminal => {
        if (!gone) close = terminal.open(box.current!, JSON.parse(id), startShell, call(agent), say);
      })
      .catch(e => say(String(e)));
    return () => {
      gone = true;
      close();
    };
  }, [open, agent, id]);
  return (
    <>
      <button onClick={() => setOpen(n => n + 1)}>Terminal</button>
      <dialog
        class="terminal"
        ref={dialog}
        aria-label="Terminal"
        onClose={() => setOpen(0)}
        onCancel={e => e.preventDefault() /* leave Escape to the shell */}
      >
        <header>
          <span role="status">
            {said || "A shell in the task's container, starting in its sandbox. It exits when you close this dialog."}
          </span>
          {said && <button onClick={() => setOpen(n => n + 1)}>Reconnect</button>}
          <button onClick={() => dialog.current?.close()}>Close</button>
        </header>
        <div class="screen" ref={box} />
      </dialog>
    </>
  );
}
