// What the pages of projects share.
import { url } from "../api";
import { ownerOf } from "../format";
import { JobLink, ServiceLink, State } from "../parts";
import { to } from "../route";
import { Diff } from "../workloads/code";
import { job, service } from "../workloads/kinds";
import type { Cause, Change, Release, ReleaseState } from "./types";

/** projectURL returns the URL of a project, or of an action such as ":diff". */
export const projectURL = (name: string, action = "", query: Parameters<typeof url>[1] = {}) =>
  url(`muster/v1/projects/${name.split("/").map(encodeURIComponent).join("/")}${action}`, query);

export const isActive = (state: ReleaseState) => state === "running" || state === "undoing";

/** StateOf avoids the word "running", which on all other pages means that nothing is changing. */
export const StateOf = ({ release: r }: { release: Release }) => (
  <State of={r.state === "running" ? "deploying" : r.state} />
);

export const MemberLink = ({ id }: { id: string }) =>
  id.startsWith("/") ? <ServiceLink id={id} /> : <JobLink id={id} />;

export const describeCause = (c: Cause) => (c.name ? `${c.name} failed: ${c.reason}` : c.reason);

export function FailureCause({ of: cause }: { of: Cause }) {
  const owner = ownerOf(cause.taskId ?? "");
  const page = owner && (owner.kind === "job" ? job : service).path(owner.id);
  return (
    <p class="problem">
      {describeCause(cause)} {page && <a href={to(page, { tab: "logs", task: cause.taskId })}>View its logs</a>}
    </p>
  );
}

/** fieldLines returns a line for each value in a definition, with its whole path, so that a diff needs no context. */
function fieldLines(value: unknown, path = ""): string[] {
  if (Array.isArray(value)) return value.flatMap((item, i) => fieldLines(item, `${path}.${i}`));
  if (typeof value !== "object") return [`${path}: ${JSON.stringify(value)}`];
  return Object.entries(value ?? {})
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([key, field]) => fieldLines(field, path ? `${path}.${key}` : key));
}

const textOf = (definition: object) => fieldLines(definition).join("\n");

export function Changes({ of: changes }: { of: Change[] }) {
  if (changes.length === 0) return <p class="none">No service or job changes.</p>;
  return (
    <ul class="changes">
      {changes.map(({ id, before, after, movedTags, obstacle }) => (
        <li key={id}>
          <h3>
            {id} {!(before && after) && <span class="tag">{after ? "new" : "removed"}</span>}
          </h3>
          {before && after && <Diff before={textOf(before)} after={textOf(after)} context={0} />}
          {movedTags?.map(name => <p>The tag {name} stands for a different image.</p>)}
          {obstacle && <p class="reason warn">It cannot start now: {obstacle.cause}</p>}
        </li>
      ))}
    </ul>
  );
}
