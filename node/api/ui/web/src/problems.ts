// Reads the leader's list of problems, and links each one to the page of its subject.
import { usePoll, type Polled } from "./api";
import { to } from "./route";
import type { Overview } from "./types";
import { job, service } from "./workloads/kinds";

type Severity = "critical" | "warning" | "info";

type Counts = Partial<Record<Severity, number>>;

export interface Problem {
  kind: string;
  severity: Severity;
  check: string;
  subject: { type: string; name: string; id?: string; framework?: string };
  summary: string;
  cause: string;
  since?: string;
  remedy: string;
  silence?: { id: string; until: string };
}

/** Group is the same problem on one or more nodes. Its cause and remedy are those of its first member. */
export interface Group extends Problem {
  count?: number;
  nodes?: string[];
}

export interface Health {
  cluster: Polled<Overview>;
  // A few of each kind, most severe first.
  list: Polled<{ problems: Problem[]; groups?: Group[]; counts: Counts; secondary?: Counts }>;
  count: number; // without notices
  noticeCount: number;
}

export function useHealth(viewCluster: boolean, every: number): Health {
  const cluster = usePoll<Overview>(viewCluster ? "muster/v1/browse/overview" : null, every);
  const list: Health["list"] = usePoll("muster/v1/problems?limit=5", every);
  const grouped = (s: Severity) => (list.value?.counts[s] ?? 0) - (list.value?.secondary?.[s] ?? 0);
  return { cluster, list, count: grouped("critical") + grouped("warning"), noticeCount: grouped("info") };
}

export function linkTo({ subject: s, check, nodes = [] }: Group, viewCluster?: boolean): string | undefined {
  const failsOnNode = nodes.length === 1 && s.type === "service" && check === "services"; // its row links to the log
  if (nodes.length > 1 || failsOnNode) return to(["nodes"], { name: nodes.join() });
  switch (s.type) {
    case "service":
      return to(service.path(s.name), check === "services" ? {} : { tab: "volumes" });
    case "job":
      return to(job.path(s.name));
    case "project":
      return to(["project", ...s.name.split("/")]);
    case "node":
      return to(s.id ? ["node", s.id] : ["nodes"]);
    case "task":
      return to(["task", s.framework!, s.name]);
    case "framework":
      return viewCluster ? to(["framework", s.id!]) : undefined;
    case "role":
      return to(["roles"]);
  }
  return check === "quorum" ? to(["quorum"]) : undefined;
}
