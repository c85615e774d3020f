// Types of the daemon's responses. See node/api/browse.
export interface Amounts {
  cpus: number;
  mem: number;
  disk?: number;
  gpus?: number;
  revocable_cpus?: number;
}

export interface TaskRow extends Amounts {
  mark?: string;
  id: string;
  name: string;
  framework: string;
  framework_name: string;
  agent: string;
  node: string;
  state: string;
  since?: number;
  role?: string;
  why?: string;
}

export interface NodeRow {
  mark?: string;
  peer?: string;
  name: string;
  hostname?: string;
  agent?: string;
  role?: string;
  state: string;
  ill?: string;
  out_of_service?: "draining" | "drained" | "deactivated"; // also while the node is offline
  zone?: string;
  pool?: string;
  labels?: string[];
  version?: string;
  address?: string;
  site?: string;
  site_name?: string;
  nat?: boolean;
  public_address?: string;
  ingress?: boolean;
  since?: number;
  tasks: number;
  total?: Amounts;
  allocated?: Amounts;
  offered?: Amounts;
  attributes?: string[];
  os?: string;
  disk?: { used: number; size: number }; // in bytes
  last_contact?: number; // only for offline nodes
  health?: "healthy" | "unhealthy" | "starting" | "unknown" | "none";
  services?: number;
  unhealthy?: { service: string; reason: string; task?: string }[];
}

export interface Selector {
  nodes?: string[];
  pools?: string[];
  labels?: Record<string, string>;
}

export interface FrameworkRow {
  mark?: string;
  id: string;
  name: string;
  state: string;
  roles: string[];
  principal?: string;
  user?: string;
  hostname?: string;
  webui?: string;
  failover_timeout?: number;
  since?: number;
  tasks: number;
  offers: number;
  allocated: Amounts;
  offered: Amounts;
}

export interface RoleRow {
  mark?: string;
  name: string;
  weight: number;
  share: number;
  frameworks: number;
  guarantee?: Record<string, number>;
  limit?: Record<string, number>;
  consumed?: Record<string, number>;
  allocated?: Record<string, number>;
  offered?: Record<string, number>;
  reserved?: Record<string, number>;
}

export interface OfferRow extends Amounts {
  mark?: string;
  id: string;
  framework: string;
  framework_name: string;
  agent: string;
  node: string;
  role: string;
}

export interface EventRow {
  mark?: string;
  id: string;
  time: string;
  kind: string;
  subject?: string;
  user?: string;
  message: string;
  failed?: boolean;
}

export interface Overview {
  cluster: string;
  leader: string;
  self: string;
  elected?: number;
  old?: number; // set if there is no leader: the time of this stale snapshot
  nodes: Record<string, number>;
  tasks: Record<string, number>;
  frameworks: Record<string, number>;
  offers: number;
  total: Amounts;
  allocated: Amounts;
  offered: Amounts;
}

interface Value {
  value: string;
}

export interface Status {
  state: string;
  timestamp?: number;
  message?: string;
  source?: string;
  reason?: string;
  healthy?: boolean;
  check_status?: {
    type?: string;
    command?: { exit_code?: number };
    http?: { status_code?: number };
    tcp?: { succeeded?: boolean };
  };
  container_status?: {
    container_id?: ContainerID;
    network_infos?: {
      ip_addresses?: { ip_address?: string }[];
      port_mappings?: { host_port: number; container_port: number; protocol?: string }[];
    }[];
  };
  limitation?: { resources?: Resource[] };
}

export interface ContainerID extends Value {
  parent?: ContainerID;
}

export interface Resource {
  name: string;
  type: string;
  scalar?: { value: number };
  ranges?: { range?: { begin: number; end: number }[] };
  set?: { item?: string[] };
  revocable?: object;
}

export interface Task {
  task_id: Value;
  name: string;
  framework_id: Value;
  executor_id?: Value;
  agent_id: Value;
  state: string;
  statuses?: Status[];
  resources?: Resource[];
  limits?: Record<string, { value: number }>;
  labels?: { labels?: { key: string; value?: string }[] };
  discovery?: { name?: string; ports?: { ports?: { number: number; name?: string; protocol?: string }[] } };
  health_check?: {
    type?: string;
    http?: { port?: number; path?: string; scheme?: string };
    tcp?: { port?: number };
    command?: { value?: string };
    interval_seconds?: number;
    consecutive_failures?: number;
  };
  container?: { docker?: { image?: string }; mesos?: { image?: { docker?: { name?: string } } } };
  user?: string;
}

export interface TaskView {
  row: TaskRow;
  task: Task;
  ports?: TaskPort[];
  framework_gone?: boolean;
}

export interface TaskPort {
  name?: string;
  address: string;
  udp?: boolean;
  on_node?: boolean;
}

export interface Usage {
  node: string;
  source: string;
  tasks: TaskUsage[];
  machine?: { cpus: number; cpus_used: number; mem_bytes: number; mem_used_bytes: number };
}

export interface TaskUsage {
  framework_id: string;
  task_id: string;
  container_id: string;
  pod?: string;
  at: string;
  cpus: number;
  cpus_allocated: number;
  cpu_seconds: number;
  throttled_seconds: number;
  run_queue_seconds: number;
  mem_allocated_bytes: number;
  mem_working_set_bytes: number;
  read_bytes: number;
  write_bytes: number;
  rx_bytes: number;
  tx_bytes: number;
  oom_kills: number;
  processes: number;
}
