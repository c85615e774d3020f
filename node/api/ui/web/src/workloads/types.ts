// Types of the responses about services and jobs. See node/frameworks/services/marathon and jobs/metronome.
export interface ServiceRow {
  mark?: string;
  id: string;
  state: string;
  condition: "down" | "degraded" | "deploying" | "running" | "stopped";
  why?: string;
  ready: number;
  instances: number;
  changed: number;
  image?: string;
  version?: number;
  deploymentFailed?: boolean;
}

export interface ServiceView extends ServiceRow {
  app: App;
  mayChange?: boolean;
  missing?: MissingInstance[];
  addresses?: {
    name?: string;
    vip?: string;
    ports?: string[];
    mesos: string;
    published?: { at: string[]; targetPort: number; nodes: string }[];
    nodePorts?: string;
    ingress?: string[];
    noIngress?: boolean;
    clients?: string;
  };
}

/** A node that should have an instance, and has none. */
export interface MissingInstance {
  mark?: string;
  host: string;
  agentId?: string;
  reason: string;
}

export interface Mount {
  containerPath: string;
  hostPath?: string;
  groupVolume?: string;
  mode?: string;
  secret?: string;
  config?: string;
  persistent?: { size: number };
  external?: { name: string; provider?: string };
}

export interface App {
  id: string;
  cmd?: string;
  args?: string[];
  user?: string;
  instances: number;
  cpus: number;
  mem: number;
  disk: number;
  gpus: number;
  mode?: "global";
  autoscale?: { min: number; max: number; cpu?: number; mem?: number };
  initSteps?: { name: string }[];
  backup?: { schedule: string; to: string; keep?: number };
  constraints?: string[][];
  container?: { docker?: { image?: string }; volumes?: Mount[] };
  expose?: Route[];
  allowFrom?: string[];
  secrets?: Record<string, { source: string }>;
  configs?: Record<string, { source: string }>;
  dependencies?: string[];
  labels?: Record<string, string>;
  version: string;
  deployments: { id: string }[];
  pod?: { containers: { name: string }[]; volumes?: { persistent?: object }[] };
  lastTaskFailure?: {
    host: string;
    message: string;
    state: string;
    taskId: string;
    slaveId: string;
    timestamp: string;
    version: string;
  };
  canaryStatus?: { message: string; promotable: boolean; rollout?: { wave: number; waves: number } };
  autoscaleStatus?: { message: string };
  images?: ImagePin[];
  globalStatus?: { message: string };
}

export interface Instance {
  mark?: string;
  id: string;
  host: string;
  ports: number[];
  slaveId: string;
  state: string;
  stagedAt: string;
  index?: number;
  number?: number; // the version that the task runs
  old?: boolean; // a deployment will replace the task
  unresponsive?: boolean;
  ipAddresses: { ipAddress: string }[];
  healthCheckResults?: { alive: boolean }[];
  containers?: { name: string; taskId: string; state: string }[]; // set for pods
}

export interface Deployment {
  id: string;
  affectedApps: string[];
  affectedPods: string[];
  steps: Step[];
  currentStep: number; // starts at 1
  rollbackVersions?: Record<string, number>; // by service; lacks the services that the deployment creates
}

export interface Step {
  actions: { action: string; app?: string; pod?: string }[];
}

export interface JobRow {
  mark?: string;
  id: string;
  state: string;
  waiting?: boolean;
  why?: string;
  ended?: number;
  succeeded: number;
  failed: number;
  due?: number;
  zone?: string;
  cron?: string;
  problem?: string; // reason for the quarantine
  skipped?: number;
}

export interface JobView extends JobRow {
  job: Job;
  version: number;
  mayChange: boolean;
}

export interface Job {
  id: string;
  description?: string;
  labels?: Record<string, string>;
  dependencies?: { id: string }[];
  run: {
    cmd?: string;
    args?: string[];
    user?: string;
    cpus: number;
    mem: number;
    disk: number;
    gpus: number;
    docker?: { image: string };
    ucr?: { image: { id: string } };
    restart: { policy: string };
    count?: number;
    startTogether?: boolean;
    role?: string;
    revocable?: boolean;
    priority?: number;
    maxRunTimeSeconds?: number;
    parameters?: Record<string, { default?: string }>;
  };
  activeRuns: ActiveRun[];
  schedules: { id: string; cron: string; timezone: string; enabled: boolean }[];
  history: { lastSkipReason?: string; successfulFinishedRuns: PastRun[]; failedFinishedRuns: PastRun[] };
}

export interface RunInputs {
  retryOf?: string | undefined; // the run whose items this one repeats
  parameters?: Record<string, string> | undefined;
}

interface ActiveRun extends RunInputs {
  id: string;
  status: string;
  createdAt: string;
  message?: string;
  tasks: unknown[];
  items?: Items;
}

export interface PastRun extends RunInputs {
  id: string;
  createdAt: string;
  finishedAt: string;
  message?: string;
  tasks: string[];
  items?: Items;
}

/** Items is jobs.Items. */
export interface Items {
  total: number;
  succeeded: number;
  running: number;
  failed: number[];
  retrying: number[];
  unfinished?: string;
}

export interface Version {
  number: number;
  version?: string; // the timestamp of a service's version
  createdAt?: string | null; // the time of a job's version
  stable: boolean;
  images?: ImagePin[];
  changed: string[] | null;
}

/** Definition is one version of a definition as text, without its default values. */
export interface Definition {
  number: number;
  version: string; // the value for the parameter expectVersion
  text: string;
}

export interface Plan {
  warnings: string[];
  steps?: Step[];
  changes: { id: string; beforeText?: string; afterText?: string; movedTags?: string[] }[];
}

/** The digest that an image tag stands for in one version of a service, or the reason why there is none. */
export interface ImagePin {
  name: string;
  digest?: string;
  reason?: string;
}

export interface Route {
  host?: string;
  path?: string;
  listen?: number;
  certificate?: string;
  certificateSecret?: string;
  redirectTo?: string;
  allowAddresses?: string[];
  rateLimit?: { perSecond: number };
  passwordSecret?: string;
  login?: string;
  stripPath?: boolean;
  sticky?: boolean;
  canaryPercent?: number;
}
