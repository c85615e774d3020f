// Types of the responses about projects. See node/frameworks/projects and its package projectapi.
export type ReleaseState = "running" | "undoing" | "succeeded" | "undone" | "failed" | "superseded";

export interface Cause {
  name?: string; // of the service or job that has failed
  reason: string;
  taskId?: string;
}

export interface Release {
  number: number;
  author?: string;
  time: string;
  message?: string;
  rollbackTo?: number;
  adopted?: boolean;
  changes?: string[];
  state: ReleaseState;
  failure?: Cause;
}

export interface ProjectRow {
  name: string;
  current?: number;
  latest?: Release;
  problem?: string;
}

export interface Project {
  name: string;
  revision: number;
  current?: number; // the last release that has succeeded
  releases: Release[]; // newest first
  deployment?: Operation;
  command?: Operation;
  problem?: string;
  awaitsUpdate?: boolean;
}

export interface Operation {
  id: number;
  kind: string;
  author?: string;
  release?: number; // missing in a command, and in a deployment without changes
  state: ReleaseState;
  began: string;
  steps: { id: string; name: string; status?: string; done?: boolean }[];
  held?: boolean;
  failure?: Cause;
  remainders?: { name: string; reason: string }[];
  notDeployed?: string[];
  warnings?: string[];
}

/** Change is a service or job in two states. A definition is null where it does not exist. */
export interface Change {
  id: string;
  before: object | null;
  after: object | null;
  movedTags?: string[];
  obstacle?: { cause: string };
}

export interface ReleaseDiff {
  from: number; // 0 if no earlier release has succeeded
  changes: Change[];
}

export interface RollbackPlan {
  changes: Change[];
  conflict?: string;
  warnings: string[];
}
