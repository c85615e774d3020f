// The output of the tasks of a service or job, including tasks that have ended.
import { useRef } from "preact/hooks";
import { url, usePoll, useRows } from "../api";
import { clock, ownerOf } from "../format";
import { Output } from "../output";
import { Pending, stateLabel, TaskLink } from "../parts";
import { change, to, useRoute } from "../route";
import type { TaskRow, TaskView } from "../types";
import type { Kind } from "./kinds";

const ended = ["finished", "failed", "killed", "error", "lost", "dropped", "gone", "gone by operator"];

/** useTasks polls the latest tasks of a service or job, newest first, optionally only those of one agent. */
export function useTasks(kind: Kind, id: string, agent?: string) {
  const live = useRows<TaskRow>("tasks", { prefix: kind.taskPrefix(id), agent, limit: "100" }, 3000);
  const past = useRows<TaskRow>("tasks", { prefix: kind.taskPrefix(id), agent, ended: "1", limit: "30" }, 3000);
  const tasks =
    live.value && past.value && [...live.value.rows, ...past.value.rows].filter(t => ownerOf(t.id)?.id === id);
  return { tasks, failure: live.failure ?? past.failure };
}

/** Logs shows one task. If none is selected, that is the latest failed task if the service is failing. */
export function Logs({ kind, id, failing }: { kind: Kind; id: string; failing: boolean }) {
  const agent = useRoute().query.get("agent") ?? undefined; // set by links to a node's unhealthy instance
  return <TaskLogs key={agent} kind={kind} id={id} failing={failing} agent={agent} />;
}

function TaskLogs({ kind, id, failing, agent }: { kind: Kind; id: string; failing: boolean; agent: string | undefined }) {
  const { tasks, failure } = useTasks(kind, id, agent);
  const first = useRef<TaskRow>(undefined); // stays selected when newer tasks start
  const wanted = useRoute().query.get("task");
  first.current ??=
    (failing && tasks?.find(t => t.state === "failed")) || tasks?.find(t => t.state === "running") || tasks?.[0];
  const chosen = tasks?.find(t => t.id === (wanted ?? first.current?.id)) ?? first.current;
  first.current = chosen;
  const { value, failure: taskFailure } = usePoll<TaskView>(
    chosen ? url("muster/v1/browse/task", { framework: chosen.framework, id: chosen.id }) : null,
  );
  if (!tasks) return <Pending failure={failure} />;
  if (!chosen)
    return (
      <p class="none">
        No logs. This {kind.name} has no running or recently finished tasks{agent && " on this node"}.
      </p>
    );
  const over = ended.includes(chosen.state);
  return (
    <div class="logs">
      <p class="tools">
        <select aria-label="Task" value={chosen.id} onChange={e => change({ task: e.currentTarget.value })}>
          {(tasks.includes(chosen) ? tasks : [...tasks, chosen]).map(t => (
            <option
              key={t.id}
              value={t.id}
            >{`${ownerOf(t.id)?.short} on ${t.node}: ${stateLabel(t.state)}${t.since ? ", " + clock(t.since) : ""}`}</option>
          ))}
        </select>
        <TaskLink framework={chosen.framework} id={chosen.id}>
          Task details
        </TaskLink>
        {agent && <a href={to(kind.path(id), { tab: "logs" })}>All nodes</a>}
        {over && <span class="why">{chosen.why}</span>}
      </p>
      {value ? (
        <Output key={chosen.id} task={value.task} live={!over} failed={!!agent || chosen.state === "failed"} />
      ) : (
        <Pending failure={taskFailure} />
      )}
    </div>
  );
}
