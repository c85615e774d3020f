// The output of a service or job in a period, including that of replaced tasks.
import { useState } from "preact/hooks";
import { url, usePoll, useRows } from "../api";
import { clock, ownerOf, secondsOf } from "../format";
import { Output } from "../logview";
import { Pending, Problem, TaskLink } from "../parts";
import { change, to, useRoute } from "../route";
import type { TaskRow } from "../types";
import { jobURL, type Kind } from "./kinds";

/** useTasks polls the latest tasks of a service or job, newest first. */
export function useTasks(kind: Kind, id: string) {
  const live = useRows<TaskRow>("tasks", { prefix: kind.taskPrefix(id), limit: "100" }, 3000);
  const past = useRows<TaskRow>("tasks", { prefix: kind.taskPrefix(id), ended: "1", limit: "30" }, 3000);
  const tasks =
    live.value && past.value && [...live.value.rows, ...past.value.rows].filter(t => ownerOf(t.id)?.id === id);
  return { tasks, failure: live.failure ?? past.failure };
}

/** LogSources is logsource.List. */
interface LogSources {
  framework: string;
  tasks: LogTask[];
  gaps?: string[];
}

interface LogTask {
  id: string;
  agent: string;
  node: string;
  sandbox: string;
  state: string;
  ended?: string;
  item?: number;
}

interface RunTasks {
  items?: { total: number };
  tasks: { id: string; agentId: string; host: string; status: string; item: number; completedAt: string | null }[];
}

/** tasksOfRun lists the tasks that are stored with a run. A large run has more of them than the task history. */
function tasksOfRun(run: RunTasks, known: LogSources): LogTask[] {
  const byAgent = new Map(known.tasks.map(t => [t.agent, t]));
  return run.tasks.map(t => ({
    id: t.id,
    agent: t.agentId,
    node: byAgent.get(t.agentId)?.node ?? t.host,
    sandbox: `/frameworks/${known.framework}/executors/${t.id}/runs/latest`,
    state: t.status.toLowerCase(),
    ended: t.completedAt ?? "",
    ...(run.items && run.items.total > 1 && { item: t.item }),
  }));
}

const periods = { "": "Any time", "15m": "Last 15 minutes", "1h": "Last hour", "24h": "Last 24 hours" };
const tasksPerPage = 30;

const labelOf = (t: LogTask) => `${t.item === undefined ? ownerOf(t.id)?.short : "item " + t.item} on ${t.node}`;

/** Logs shows all tasks of a period. Links can narrow that to a task, a node (agent), or a job's run and item. */
export function Logs({ kind, id }: { kind: Kind; id: string }) {
  const { since = "", task, agent, run, item } = Object.fromEntries(useRoute().query);
  const [limit, setLimit] = useState(tasksPerPage);
  const known = usePoll<LogSources>(url("muster/v1/browse/log-sources", { [kind.name]: id, since }), 3000);
  const stored = usePoll<RunTasks>(run ? jobURL(id, `/runs/${encodeURIComponent(run)}`) : null, 3000);
  if (!known.value || (run && !stored.value)) return <Pending failure={known.failure ?? stored.failure} />;

  const tasks = (stored.value ? tasksOfRun(stored.value, known.value) : known.value.tasks).filter(
    t => (!agent || t.agent === agent) && (!item || t.item === Number(item)),
  );
  const chosen = tasks.find(t => t.id === task);
  // Running tasks come last, so that the limit omits the ones that have ended first.
  const selected = chosen ? [chosen] : [...tasks.filter(t => t.ended), ...tasks.filter(t => !t.ended)];
  const sources = selected.slice(-limit).map(t => ({ ...t, label: labelOf(t), live: !t.ended }));
  return (
    <div class="logs">
      <p class="tools">
        <select aria-label="Period" value={since} onChange={e => change({ since: e.currentTarget.value })}>
          {Object.entries(periods).map(([age, name]) => (
            <option value={age}>{name}</option>
          ))}
        </select>
        <select aria-label="Task" value={chosen?.id ?? ""} onChange={e => change({ task: e.currentTarget.value })}>
          <option value="">
            All tasks{item && ` of item ${item}`}
            {run && ` in run ${run}`}
          </option>
          {[...tasks].reverse().map(t => (
            <option key={t.id} value={t.id}>
              {`${labelOf(t)}: ${t.state}${t.ended ? ", " + clock(secondsOf(t.ended)) : ""}`}
            </option>
          ))}
        </select>
        {chosen && (
          <TaskLink framework={known.value.framework} id={chosen.id}>
            Task details
          </TaskLink>
        )}
        {(agent || run) && <a href={to(kind.path(id), { tab: "logs" })}>{run ? "All runs" : "All nodes"}</a>}
      </p>
      <Problem failure={known.failure} />
      {task && !chosen && <p class="reason">Task {task} is not in this period, or has left the task history.</p>}
      {!run && !chosen && known.value.gaps?.map(gap => <p class="reason">Incomplete: {gap}</p>)}
      {selected.length > limit && (
        <p class="reason">
          Only the latest {limit} of {selected.length} tasks are shown and searched.{" "}
          <button onClick={() => setLimit(limit + 100)}>Include more</button>
        </p>
      )}
      {sources.length > 0 ? (
        <Output sources={sources} since={since} />
      ) : (
        <p class="none">
          No logs. This {kind.name} has no known tasks in this period{agent && " on this node"}.
        </p>
      )}
    </div>
  );
}
