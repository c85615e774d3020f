// The page of a job.
import { useState } from "preact/hooks";
import { Act } from "../act";
import { send, url, usePoll } from "../api";
import { megabytes, number, plural, secondsOf, span } from "../format";
import { Table, type Column } from "../list";
import { Ago, Card, Clock, Fact, Facts, JobLink, Pending, Problem, ProjectFact, Section, State, Tabs } from "../parts";
import { to, useRoute } from "../route";
import { UsageCard } from "../usage";
import { DefinitionTab, EditTab } from "./editor";
import { Progress } from "./items";
import { Due } from "./jobs";
import { jobState } from "./jobstate";
import { job, jobURL } from "./kinds";
import { Logs, useTasks } from "./logs";
import type { Items, Job, JobView, PastRun, RunInputs } from "./types";
import { Versions } from "./versions";

export function OneJob({ id }: { id: string }) {
  const { value: view, failure } = usePoll<JobView>(url("muster/v1/browse/job", { id }));
  const tab = useRoute().query.get("tab") ?? "overview";
  if (failure?.status === 404)
    return (
      <p class="none">
        Job {id} not found. It may have been deleted. <a href="#/jobs">All jobs</a>
      </p>
    );
  if (!view) return <Pending failure={failure} />;
  const common = { kind: job, id, mayChange: view.mayChange };
  return (
    <>
      <div class="title">
        <h1>{id}</h1>
        <State of={jobState(view)} />
        <span class="dim">version {view.version}</span>
        {view.mayChange && tab !== "edit" && <Actions of={view.job} />}
      </div>
      <Tabs
        path={job.path(id)}
        names={["Overview", "Logs", "Versions", "Definition"]}
        current={tab === "edit" ? "definition" : tab}
      />
      <Problem failure={failure} />
      {tab === "logs" ? (
        <Logs {...common} />
      ) : tab === "versions" ? (
        <Versions {...common} />
      ) : tab === "definition" || (tab === "edit" && !view.mayChange) ? (
        <DefinitionTab {...common} />
      ) : tab === "edit" ? (
        <EditTab {...common} />
      ) : (
        <Summary view={view} />
      )}
    </>
  );
}

/** submitOnEnter makes Enter submit a text area's form, as in other fields. Shift+Enter starts a new line. */
function submitOnEnter(e: KeyboardEvent) {
  if (e.key !== "Enter" || e.shiftKey || e.isComposing) return;
  e.preventDefault();
  (e.currentTarget as HTMLTextAreaElement).form?.requestSubmit();
}

/** RunNow starts a run after a confirmation, which asks for the values of the job's parameters. */
function RunNow({ of: { id, run, activeRuns } }: { of: Job }) {
  const parameters = Object.entries(run.parameters ?? {});
  return (
    <Act
      primary
      title="Run now"
      question={`Start a run of ${id}?`}
      sure="Start the run"
      work={form => send("POST", jobURL(id, "/runs"), { parameters: Object.fromEntries(form) })}
      fields={parameters.map(([name, p]) => (
        <label key={name}>
          <code>{name}</code>
          <textarea
            name={name}
            rows={1}
            defaultValue={p.default}
            required={p.default === undefined}
            onKeyDown={submitOnEnter}
          />
        </label>
      ))}
    >
      {activeRuns.length > 0 && <p>The job already has {plural(activeRuns.length, "active run")}.</p>}
      {parameters.length > 0 && <p>The values are stored in the run's history, so do not enter secrets.</p>}
    </Act>
  );
}

function Actions({ of }: { of: Job }) {
  const { id } = of;
  const remove = () => send("DELETE", jobURL(id, "?stopCurrentJobRuns=true")).then(() => (location.hash = "#/jobs"));
  return (
    <span class="actions">
      <RunNow of={of} />
      <a class="button" href={to(job.path(id), { tab: "edit" })}>
        Edit
      </a>
      <Act danger title="Delete" question={`Delete ${id}?`} sure="Delete the job" work={remove}>
        Its active runs are stopped, and its history and versions are deleted.
      </Act>
    </span>
  );
}

/** failureLogs links to the output of the latest failed run, or of its first failed item. */
function failureLogs(j: JobView["job"]): string {
  const run = j.history.failedFinishedRuns[0];
  const item = run?.items && run.items.total > 1 ? run.items.failed[0] : undefined;
  return to(job.path(j.id), { tab: "logs", run: run?.id, item: item?.toString() });
}

function Summary({ view }: { view: JobView }) {
  const { job: j } = view;
  const r = j.run;
  const { tasks = [] } = useTasks(job, j.id);
  const reason = view.problem || view.why;
  return (
    <>
      {reason && (
        <p class={view.state === "runs" ? "reason" : "reason bad"}>
          {reason} {view.state === "failed" && <a href={failureLogs(j)}>View its logs</a>}
        </p>
      )}
      <div class="pair">
        <Card title="Configuration">
          <Facts>
            <ProjectFact labels={j.labels} />
            <Fact name="Description">{j.description}</Fact>
            <Fact name="Image">{r.docker?.image ?? r.ucr?.image.id}</Fact>
            <Fact name="Per task">
              {number(r.cpus)} CPUs, {megabytes(r.mem)}
              {!!r.disk && `, ${megabytes(r.disk)} disk`}
              {!!r.gpus && `, ${r.gpus} GPUs`}
              {r.revocable && ", revocable"}
            </Fact>
            <Fact name="Tasks per run">{r.count && `${r.count}${r.startTogether ? ", started together" : ""}`}</Fact>
            <Fact name="Role">{r.role}</Fact>
            <Fact name="Priority">{r.priority}</Fact>
            <Fact name="Time limit">{r.maxRunTimeSeconds && span(r.maxRunTimeSeconds)}</Fact>
            <Fact name="On failure">{r.restart.policy === "ON_FAILURE" && "restart"}</Fact>
            <Fact name="User">{r.user}</Fact>
            <Fact name="Command">
              {!!(r.cmd || r.args?.length) && <code class="command">{r.cmd || r.args?.join(" ")}</code>}
            </Fact>
          </Facts>
        </Card>
        <Card title="Schedule">
          <Facts>
            <Fact name="Runs">
              {j.schedules.length
                ? j.schedules.map(s => (
                    <p>
                      <code>{s.cron}</code> {s.timezone} {!s.enabled && "(disabled)"}
                    </p>
                  ))
                : j.dependencies?.length
                  ? ["after ", j.dependencies.map(d => <JobLink id={d.id} />)]
                  : "on demand"}
            </Fact>
            <Fact name="Next run">{view.due && <Due at={view.due} zone={view.zone} />}</Fact>
            <Fact name="Finished runs">
              {number(view.succeeded)} succeeded, {number(view.failed)} failed
            </Fact>
            <Fact name="Skipped">{!!view.skipped && `${number(view.skipped)}: ${j.history.lastSkipReason ?? ""}`}</Fact>
          </Facts>
        </Card>
      </div>
      <Section title="Runs">
        <Runs view={view} />
      </Section>
      {tasks.length > 0 && (
        <UsageCard title="Usage per task" agents={tasks.map(t => t.agent)} tasks={{ job: j.id }} allocated={r} />
      )}
    </>
  );
}

interface Run extends RunInputs {
  id: string;
  job: string;
  state: string;
  started: number;
  finished?: number;
  message: string | undefined;
  tasks: number;
  items: Items | undefined;
  mayStop?: boolean;
  mayRetry?: boolean;
}

const hasItems = (r: Run) => !!r.items && r.items.total > 1;
const act = (r: Run, action: string) => send("POST", jobURL(r.job, `/runs/${encodeURIComponent(r.id)}/actions/${action}`));

const runStates: Record<string, string> = { INITIAL: "waits", STARTING: "starting", ACTIVE: "running" };

const runColumns: Column<Run>[] = [
  { title: "Started", cell: r => <Clock at={r.started} /> },
  { title: "State", cell: r => <State of={r.state} /> },
  { title: "Duration", figures: true, cell: r => (r.finished ? span(r.finished - r.started) : <Ago at={r.started} />) },
  { title: "Run", minor: true, cell: r => <code>{r.id}</code> },
  { title: "Retry of", has: r => r.retryOf, cell: r => r.retryOf && <code>{r.retryOf}</code> },
  {
    title: "Parameters",
    has: r => r.parameters,
    cell: r => (
      <span class="why">
        {Object.entries(r.parameters ?? {})
          .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
          .join(" ")}
      </span>
    ),
  },
  {
    title: "Items",
    has: hasItems,
    cell: r => hasItems(r) && <Progress id={r.job} run={r.id} items={r.items!} ended={!!r.finished} />,
  },
  { title: "Logs", cell: r => r.tasks > 0 && <a href={to(job.path(r.job), { tab: "logs", run: r.id })}>logs</a> },
  { title: "Reason", has: r => r.message, cell: r => <span class="why">{r.message}</span> },
  {
    title: "Action",
    phone: "bare",
    has: r => r.mayStop || r.mayRetry,
    cell: r =>
      r.mayStop ? (
        <Act title="Stop" danger question="Stop this run?" sure="Stop the run" work={() => act(r, "stop")}>
          Its tasks are killed, and the run counts as failed.
        </Act>
      ) : (
        r.mayRetry && (
          <Act title="Retry" question="Retry this run?" sure="Start the retry" work={() => act(r, "retry")}>
            A new run repeats the items that have not succeeded, with the job's current definition.
          </Act>
        )
      ),
  },
];

function Runs({ view: { job: j, mayChange } }: { view: JobView }) {
  const [limit, setLimit] = useState(10);
  const { successfulFinishedRuns: succeeded, failedFinishedRuns: failed } = j.history;
  const retried = new Set([...j.activeRuns, ...succeeded, ...failed].map(r => r.retryOf));
  const past = (list: PastRun[], state: string): Run[] =>
    list.map(r => ({
      id: r.id,
      job: j.id,
      state,
      started: secondsOf(r.createdAt),
      finished: secondsOf(r.finishedAt),
      message: r.message,
      tasks: r.tasks.length,
      items: r.items,
      retryOf: r.retryOf,
      parameters: r.parameters,
      mayRetry: mayChange && state === "failed" && !retried.has(r.id),
    }));
  const rows = [
    ...j.activeRuns.map((r): Run => ({
      id: r.id,
      job: j.id,
      state: runStates[r.status] ?? r.status.toLowerCase(),
      started: secondsOf(r.createdAt),
      message: r.items?.running ? undefined : r.message, // the other items only wait for their turn
      tasks: r.tasks.length,
      items: r.items,
      retryOf: r.retryOf,
      parameters: r.parameters,
      mayStop: mayChange,
    })),
    ...[...past(succeeded, "succeeded"), ...past(failed, "failed")].sort((a, b) => b.started - a.started),
  ];
  if (rows.length === 0) return <p class="none">This job has not run yet.</p>;
  return (
    <>
      <Table caption="Runs" rows={rows.slice(0, limit)} columns={runColumns} keyOf={r => r.id} />
      {rows.length > limit && (
        <p class="rest">
          {limit} of {rows.length} <button onClick={() => setLimit(limit + 100)}>Show more</button>
        </p>
      )}
    </>
  );
}
