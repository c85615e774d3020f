// The list of jobs.
import { number } from "../format";
import { useIdentity } from "../identity";
import { List, type Column } from "../list";
import { Ago, JobLink, State } from "../parts";
import { jobState } from "./jobstate";
import type { JobRow } from "./types";

/** Due shows when a job runs next, in its schedule's time zone. */
export function Due({ at, zone = "UTC" }: { at: number; zone: string | undefined }) {
  const time = new Date(at * 1000);
  return <time dateTime={time.toISOString()}>{inZone(time, zone)}</time>;
}

function inZone(time: Date, timeZone: string): string {
  const form = { weekday: "short", day: "numeric", month: "short", hour: "2-digit", minute: "2-digit" } as const;
  try {
    return `${time.toLocaleString("en-GB", { ...form, timeZone })} ${timeZone}`;
  } catch {
    return `${time.toLocaleString("en-GB", { ...form, timeZone: "UTC" })} UTC`; // the browser does not support the time zone
  }
}

export const jobColumns: Column<JobRow>[] = [
  { title: "Job", sort: "id", cell: j => <JobLink id={j.id} /> },
  { title: "State", sort: "state", cell: j => <State of={jobState(j)} /> },
  { title: "Schedule", minor: true, has: j => j.cron, cell: j => <code>{j.cron}</code> },
  { title: "Next run", sort: "due", has: j => j.due, cell: j => j.due && <Due at={j.due} zone={j.zone} /> },
  { title: "Last finished", sort: "ended", figures: true, cell: j => <Ago at={j.ended} /> },
  { title: "Succeeded", figures: true, cell: j => number(j.succeeded) },
  { title: "Failed", figures: true, cell: j => number(j.failed) },
  { title: "Skipped", figures: true, has: j => j.skipped, cell: j => number(j.skipped ?? 0) },
  { title: "Reason", has: j => j.problem || j.why, cell: j => <span class="why">{j.problem || j.why}</span> },
];

export function Jobs() {
  const { may } = useIdentity();
  const none = (
    <>
      <h2>No jobs yet</h2>
      <p>A job is an image or a command that runs to completion, on demand or on a schedule.</p>
      {may.deploy && (
        <p>
          <a href="#/new-job">Create one here</a>, or run <code>muster job run FILE</code>.
        </p>
      )}
    </>
  );
  return (
    <>
      <div class="title">
        <h1>Jobs</h1>
        <span class="actions">
          {may.deploy && (
            <a class="button primary" href="#/new-job">
              New job
            </a>
          )}
        </span>
      </div>
      <List<JobRow> what="jobs" caption="Jobs" columns={jobColumns} keyOf={j => j.id} every={3000} none={none} />
    </>
  );
}
