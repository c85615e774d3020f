// The progress of a run with several items.
import { number } from "../format";
import { Meter } from "../parts";
import { to } from "../route";
import { job } from "./kinds";
import type { Items } from "./types";

const maxLinks = 20;

/** Progress shows the counts of a run's items, and links the failing ones to their logs. */
export function Progress({ id, run, items, ended }: { id: string; run: string; items: Items; ended: boolean }) {
  const { total, succeeded, running, failed, retrying, unfinished } = items;
  const rest = total - succeeded - running - failed.length - retrying.length;
  const counts = { running, retrying: retrying.length, failed: failed.length, [ended ? "unfinished" : "waiting"]: rest };
  const summary = [
    `${number(succeeded)} of ${number(total)} succeeded`,
    ...Object.entries(counts).flatMap(([state, n]) => (n > 0 ? [`${number(n)} ${state}`] : [])),
  ].join(", ");

  const links = (title: string, numbers: number[]) =>
    numbers.length > 0 && (
      <div>
        {title}:
        {numbers.slice(0, maxLinks).map(n => [" ", <a href={to(job.path(id), { tab: "logs", run, item: String(n) })}>#{n}</a>])}
        {numbers.length > maxLinks && ` and ${number(numbers.length - maxLinks)} more`}
      </div>
    );
  return (
    <div class="items">
      <Meter part={succeeded} more={running} whole={total} label={summary} />
      <div>{summary}</div>
      {links("Failed items", failed)}
      {links("Retrying", retrying)}
      {unfinished && <div>Did not run to completion: {unfinished}</div>}
    </div>
  );
}
