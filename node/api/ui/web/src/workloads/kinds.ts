// The API calls in which services and jobs differ. The editor and the version history work with either kind.
import { get, request, send, url } from "../api";
import type { Definition, Plan } from "./types";

export type Format = "yaml" | "json";

/** Edit is a definition to plan or apply. Without a base, it creates a service or job. */
export interface Edit {
  id: string;
  text: string;
  format: Format;
  base: Definition | undefined; // the request fails unless this is still the current version
}

export interface Kind {
  name: "service" | "job";
  path(id: string): string[]; // the route of the page
  versionsURL(id: string): string;
  taskPrefix(id: string): string;
  plan(edit: Edit): Promise<Plan>;
  apply(edit: Edit): Promise<unknown>;
  rollBack(id: string, target: Definition, current: Definition): Promise<unknown>;
  stableMeans: string;
  example(group: string): string;
}

export const definitionURL = (kind: Kind, id: string, format: Format = "yaml", version?: number) =>
  url(`muster/v1/browse/${kind.name}-definition`, { id, format, version });

export const getDefinition = (kind: Kind, id: string, format: Format) =>
  get<Definition>(definitionURL(kind, id, format));

/** submit sends the editor's text. JSON is a form of YAML. */
function submit(method: string, path: string, { text, format, base }: Edit, query: Record<string, string> = {}) {
  const headers = { "Content-Type": "application/yaml" };
  return request(url(path, { ...query, format, expectVersion: base?.version ?? "none" }), {
    method,
    headers,
    body: text,
  });
}

/** readPlan adds the texts of the Warning headers, which the browser has joined with commas. */
export async function readPlan<P = Plan>(response: Response): Promise<P> {
  const quoted = response.headers.get("Warning")?.match(/"(?:[^"\\]|\\.)*"/g) ?? [];
  return { ...(await response.json()), warnings: quoted.map(text => text.slice(1, -1).replace(/\\(.)/g, "$1")) };
}

/** appURL returns the URL of a service. With pods=true, the API presents pods as apps. */
export const appURL = (id: string, below = "", query: Record<string, string> = {}) =>
  url("v2/apps" + id.split("/").map(encodeURIComponent).join("/") + below, { pods: "true", ...query });

export const jobURL = (id: string, below = "") => `v1/jobs/${encodeURIComponent(id)}${below}`;

// As in the CLI, a change replaces a running deployment. Otherwise a deployment that is stuck could not be corrected.
const replace = { force: "true", partialUpdate: "false" };

export const service: Kind = {
  name: "service",
  path: id => ["service", ...id.split("/").filter(Boolean)],
  versionsURL: id => appURL(id, "/versions", { embed: "history" }),
  taskPrefix: id => id.slice(1).replaceAll("/", "_") + ".instance-",
  plan: edit => submit("PUT", "v2/apps", edit, { ...replace, dryRun: "true", embed: "changes" }).then(readPlan),
  apply: edit => submit("PUT", "v2/apps", edit, replace),
  rollBack: (id, target, current) =>
    send("PUT", appURL(id, "", { force: "true", expectVersion: current.version }), { version: target.version }),
  stableMeans: "all of its instances became ready",
  example: group => `id: ${group}/web
instances: 2
cpus: 0.25
mem: 128 # MiB
container:
  docker:
    image: nginx:1.27
  portMappings:
    - containerPort: 80
networks:
  - mode: container
    name: muster
healthChecks:
  - protocol: HTTP
    path: /
`,
};

const scheduledJobs = "v0/scheduled-jobs";

export const job: Kind = {
  name: "job",
  path: id => ["job", id],
  versionsURL: id => jobURL(id, "/versions"),
  taskPrefix: id => id + "_",
  plan: edit => submit("POST", scheduledJobs + "/plan", edit, { dryRun: "true", id: edit.id }).then(readPlan),
  apply: edit =>
    edit.base
      ? submit("PUT", `${scheduledJobs}/${encodeURIComponent(edit.id)}`, edit)
      : submit("POST", scheduledJobs, edit),
  rollBack: (id, target, current) => job.apply({ id, text: target.text, format: "yaml", base: current }),
  stableMeans: "one of its runs has succeeded",
  example: group => `id: ${(group + "/report").slice(1).replaceAll("/", ".")}
run:
  cmd: echo hello
  cpus: 0.25
  mem: 128 # MiB
  disk: 0
  docker:
    image: busybox
schedules:
  - id: nightly
    cron: "0 3 * * *"
    timezone: UTC
`,
};
