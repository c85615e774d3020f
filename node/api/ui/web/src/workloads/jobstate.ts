import type { JobRow } from "./types";

/** jobState returns the state that is shown for a job. */
export function jobState(j: Pick<JobRow, "state" | "waiting" | "problem">) {
  if (j.problem) return "quarantined";
  return j.waiting ? "waits" : j.state;
}
