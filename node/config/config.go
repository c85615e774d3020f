package config

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/isolate/secret"
	"muster/isolate/volume"
	"muster/node/config/setting"
)

// Config holds a node's settings from the configuration file, the environment and flags. The struct tags are the only
// definition of each setting's name, help text and default. Flags, help output and the manual are generated from them.
type Config struct {
	_          struct{} `section:"The node"`
	Dir        string   `key:"dir" kind:"dir" default:"/var/lib/muster" help:"data directory of the node"`
	Name       string   `key:"name" unset:"the hostname" help:"name of this node"`
	Hostname   string   `key:"hostname" unset:"the hostname" help:"hostname reported to frameworks in offers"`
	Role       string   `key:"role" enum:"any voter worker gateway" default:"any" help:"node role, limited by the node's membership: any, voter, worker or gateway"`
	Region     string   `key:"region" help:"region of the node; with init, also sets the cluster's home region"`
	Zone       string   `key:"zone" help:"zone of the node; voters are spread across zones"`
	Attributes string   `key:"attributes" list:";" example:"rack:a;zone:west" help:"node attributes, such as {}"`
	Resources  string   `key:"resources" list:";" example:"cpus:4;mem:8192;gpus:1" help:"resources that the node offers, such as {}; omitted resources are detected automatically, except gpus"`
	NoUpgrades bool     `key:"no_upgrades" help:"leave this node out of upgrades that the cluster distributes, and ignore the task privileges and host paths that the cluster stores"`
	LogFile    string   `key:"log_file" kind:"file" unset:"standard error" help:"file to write logs to; reopened on SIGHUP"`

	ReleaseKeys    string `key:"release_keys" list:"," unset:"none" help:"minisign public keys, one of which must have signed an upgrade; the node then ignores the task privileges and host paths that the cluster stores"`
	LockedSettings string `key:"locked_settings" list:"," unset:"none" example:"ingress,resources" help:"settings for which this node ignores the values stored in the cluster, such as {}, or all"`

	_             struct{}      `section:"Mesh and quorum"`
	Listen        string        `key:"listen" default:"::" help:"IP address to listen on for mesh traffic; :: means all IPv4 and IPv6 addresses"`
	MeshPort      int           `key:"mesh_port" default:"5055" help:"TCP and UDP port of the mesh"`
	NoMDNS        bool          `key:"no_mdns" help:"disable mDNS discovery of cluster members on the local network"`
	Bootstrap     string        `key:"bootstrap" list:"," example:"host:port,host:port" help:"addresses of cluster members to try if no known member is at its last address, in the form {}"`
	JoinToken     string        `key:"join_token" help:"token with which the daemon joins a cluster if this node is not a member yet; it retries until it succeeds"`
	JoinTokenFile string        `key:"join_token_file" kind:"file" help:"file that contains the join token, instead of join_token; it may be created after the daemon has started"`
	Reachability  string        `key:"reachability" enum:"public private auto" default:"auto" help:"whether other nodes can connect directly to this node: public, private (reached through relays) or auto (detect)"`
	AdvertiseIP   string        `key:"advertise_ip" help:"IP address that a NAT forwards to this node, which nodes and clients use in addition to its own; or the one of its own addresses that its tasks use"`
	AdvertiseName string        `key:"advertise_name" help:"DNS name by which nodes, join tokens and clients find a voter after its address has changed; with init, or stored for all nodes, it is the name of the whole cluster"`
	AdvertisePort int           `key:"advertise_port" unset:"mesh_port" help:"TCP and UDP port that other nodes connect to at advertise_ip, advertise_name and the cluster's name"`
	HTTPProxy     string        `key:"http_proxy" unset:"$HTTPS_PROXY and $HTTP_PROXY" example:"http://proxy:3128" help:"proxy for downloads, and for mesh connections that fail without it, such as {}"`
	NoProxy       string        `key:"no_proxy" list:"," unset:"$NO_PROXY" example:"example.org,10.0.0.0/8" help:"domains and subnets for which the proxy is never used, such as {}"`
	Voters        int           `key:"voters" default:"3" help:"target number of voters; must be odd; if nodes disagree, the most common value is used"`
	Heartbeat     time.Duration `key:"heartbeat" default:"500ms" help:"base interval for Raft timeouts; voters replace a leader that is unresponsive for 1.5 times this interval"`

	Snapshots

	_                 struct{} `section:"HTTP APIs"`
	API               string   `key:"api" default:"127.0.0.1:5050" help:"listen address (ip:port) of the cluster API; in a secured cluster, a node that may vote uses [::]:5050"`
	AgentAPI          string   `key:"agent_api" default:"127.0.0.1:5051" help:"listen address (ip:port) of this node's agent API"`
	AdvertiseAPI      string   `key:"advertise_api" unset:"api's port at advertise_ip, or else api, with 0.0.0.0 replaced by the address of the default route" help:"address (ip:port) of the cluster API that is advertised to clients"`
	AdvertiseAgentAPI string   `key:"advertise_agent_api" unset:"agent_api, with 0.0.0.0 replaced by the address of the default route" help:"address (ip:port) of the agent API that is advertised to clients and executors"`
	Announce          string   `key:"announce" unset:"disabled" example:"zk://zk1:2181,zk2:2181/mesos" help:"ZooKeeper URL at which the leader publishes its address for Mesos clients, such as {}"`
	Secrets           string   `key:"secrets" kind:"file" unset:"until the cluster has users, any local process except tasks may call the API" help:"file of API credentials: one principal and secret per line, or Mesos JSON"`
	RequireAuth       bool     `key:"require_auth" help:"require API credentials even while the cluster has no users; always on if an API listens on an address other than loopback"`
	APIUIDs           string   `key:"api_uids" list:"," unset:"no limit" example:"1000,1001" help:"IDs of the local users that both APIs serve in addition to root, such as {}; other users and other machines are rejected; muster dev sets it"`
	JWTKey            string   `key:"jwt_secret_key" kind:"file" unset:"tokens are not accepted" help:"file with the key that verifies HS256 JWTs, whose sub claim is the principal; requires secrets; must be the same on all nodes"`
	JWTAudience       string   `key:"jwt_audience" default:"muster" help:"audience that a JWT must list in its aud claim; ignored for tokens that have no aud claim"`
	ACLs              string   `key:"acls" kind:"json" unset:"all principals may do everything" help:"access control lists, as Mesos JSON or the path of a JSON file; must be the same on all nodes"`
	TLSCert           string   `key:"tls_cert" kind:"file" unset:"issued by the cluster" help:"PEM file with the TLS certificate of both APIs and its intermediate certificates; reloaded without a restart"`
	TLSKey            string   `key:"tls_key" kind:"file" unset:"generated by the node" help:"PEM file with the private key for tls_cert"`
	TLSNames          string   `key:"tls_names" unset:"none" example:"mesos.example.org,203.0.113.5" help:"additional host names and IP addresses for the certificate that the cluster issues to this node, such as {}"`
	TLSOnly           bool     `key:"tls_only" help:"require TLS for API requests from other machines"`
	AuthenticateReads string   `key:"authenticate_http_readonly" kind:"switch" default:"on" help:"require credentials for GET requests to Mesos endpoints when secrets is set: on or off; /health, /version, /redirect and the CA certificate never require them"`
	TaskCalls         bool     `key:"allow_calls_of_tasks" help:"when secrets is not set, allow tasks on the host network to call the APIs like any other local process"`
	FrameworkQPS      int      `key:"framework_qps" default:"5000" help:"maximum calls per second for each framework; a negative value disables the limit"`
	FrameworkCapacity int      `key:"framework_capacity" unset:"4 times framework_qps" help:"maximum burst of calls for each framework"`
	RateLimits        string   `key:"rate_limits" kind:"json" example:"{\"limits\":[{\"principal\":\"p\",\"qps\":10,\"capacity\":100}]}" help:"rate limits shared by all frameworks of a principal, as Mesos JSON: {}"`

	_                struct{} `section:"Remote diagnosis"`
	NodeShell        bool     `key:"node_shell" help:"allow admins to run commands as root on this machine with muster node shell; can be set only on the node"`
	KeepFailedOutput string   `key:"keep_failed_output" kind:"switch" default:"on" help:"store the last 4 KB of a failed task's stdout and stderr in the cluster: on or off"`

	_                 struct{}      `section:"Agent failure detection"`
	PingTimeout       time.Duration `key:"agent_ping_timeout" default:"15s" help:"interval at which the leader expects a heartbeat from each agent"`
	PingTimeouts      int           `key:"max_agent_ping_timeouts" default:"5" help:"number of missed heartbeats after which an agent is marked unreachable"`
	ReregisterTimeout time.Duration `key:"agent_reregister_timeout" unset:"agent_ping_timeout times max_agent_ping_timeouts, 75s" help:"time an agent has to re-register after a lost connection or a leader change"`
	RemovalRateLimit  string        `key:"agent_removal_rate_limit" unset:"no limit" example:"1/10m" help:"maximum rate at which unresponsive or disconnected agents are marked unreachable, such as {}"`
	RegistryGC        time.Duration `key:"registry_gc_interval" default:"15m" help:"how often old records of unreachable and gone agents are deleted"`
	RegistryAge       time.Duration `key:"registry_max_agent_age" default:"336h" help:"how long agent records of removed nodes are kept"`
	RegistryCount     int           `key:"registry_max_agent_count" default:"102400" help:"number of absent agents at which removed nodes' records expire early"`
	HomeRegion        string        `key:"home_region" unset:"the region of the node that founded the cluster" help:"home region of the cluster; agents in other regions are offered only to region-aware frameworks"`

	_                      struct{} `section:"Frameworks"`
	Roles                  string   `key:"roles" list:"," unset:"any" example:"web,db" help:"resource roles that frameworks may subscribe to in addition to *, such as {}"`
	NoRootSubmissions      bool     `key:"no_root_submissions" help:"reject frameworks, services and jobs whose user is root"`
	DefaultNetworkName     string   `key:"default_network_name" unset:"none" help:"network for services and jobs that request a container network without naming one"`
	MaxCompletedFrameworks int      `key:"max_completed_frameworks" default:"50" zero:"-1" help:"maximum number of completed frameworks to keep in the history; a negative value keeps none"`
	MaxCompletedTasks      int      `key:"max_completed_tasks_per_framework" default:"1000" zero:"-1" help:"maximum number of completed tasks to keep per framework; a negative value keeps none"`
	MaxUnreachableTasks    int      `key:"max_unreachable_tasks_per_framework" default:"1000" zero:"-1" help:"maximum number of unreachable tasks to keep per framework; a negative value keeps none"`

	MinReadyTime time.Duration `key:"min_ready_time" default:"10s" help:"how long a new version of a service must stay ready before it counts as stable"`

	_                  struct{}      `section:"Offers"`
	OfferTimeout       time.Duration `key:"offer_timeout" default:"5m" help:"how long a framework may hold an offer before it is rescinded"`
	AllocationInterval time.Duration `key:"allocation_interval" default:"1s" help:"interval between periodic allocations of all agents; events also trigger offers in between"`
	MinAllocatable     string        `key:"min_allocatable_resources" default:"cpus:0.01|mem:32" help:"minimum resources that an offer must contain; separate alternatives with \"|\""`
	Reclaim            bool          `key:"reclaim" help:"evict tasks of other roles when a role with waiting work cannot get its quota guarantee, and offer idle guarantees as revocable resources"`
	ReclaimGrace       time.Duration `key:"reclaim_grace_period" default:"30s" help:"time between SIGTERM and SIGKILL for a task that reclaim evicts"`
	LostVolumes        string        `key:"lost_volumes" enum:"wait replace" default:"wait" help:"wait: an instance whose volume is lost waits for its data; replace: it starts empty"`
	Weights            string        `key:"weights" list:"," example:"web=2,db=0.5" help:"initial weights of resource roles, such as {}; weights set at run time take precedence"`
	SplitOffers        string        `key:"split_offers" list:";" unset:"offers are not split" example:"cpus:1;mem:1024" help:"minimum size of each offer when a large agent is split among frameworks that have no resources, such as {}"`
	GPUsForAll         bool          `key:"offer_gpus_to_all" help:"also offer agents with GPUs to frameworks that lack the GPU_RESOURCES capability"`
	UnfairNames        string        `key:"fair_sharing_excluded_resource_names" list:"," unset:"none" example:"gpus,licenses" help:"scalar resources to exclude from fair-share calculations, such as {}"`
	RecoveryTimeout    time.Duration `key:"allocator_recovery_timeout" default:"10m" help:"maximum time to pause offers after a leader change while agents re-register; applies only if quotas are set"`
	RecoveryFactor     float64       `key:"allocator_agent_recovery_factor" default:"0.8" help:"fraction of agents that must re-register after a leader change before offers resume; applies only if quotas are set"`
	ConstraintMemory   int           `key:"offer_constraints_re2_max_mem" default:"4096" help:"maximum memory in bytes for a regular expression in offer constraints"`
	ConstraintSize     int           `key:"offer_constraints_re2_max_program_size" default:"100" help:"maximum number of instructions in a compiled regular expression in offer constraints"`
	Record             string        `key:"record" kind:"dir" unset:"no recording" help:"directory in which this node records its scheduling decisions while it is the leader, for use with muster cluster replay"`
	RecordEffects      bool          `key:"record_effects" help:"record the full result of each decision, not only its hash, so that muster cluster replay can show both the recorded and the replayed result"`
	RecordLimit        int           `key:"record_limit" default:"1024" help:"maximum total size of recordings in MB; the oldest are deleted first"`

	_                  struct{}      `section:"Oversubscription"`
	Oversubscription   string        `key:"oversubscription" kind:"autoswitch" default:"auto" help:"offer idle resources as revocable: on, off, or auto for only while a workload asks for them"`
	Estimator          string        `key:"oversubscription_estimator" default:"learned" help:"estimator that predicts the peak usage of tasks; the learned estimator adapts to its past errors, and noop offers no revocable resources"`
	EstimateFixed      string        `key:"oversubscription_fixed" list:";" example:"cpus:2;mem:1024" help:"amount of allocated resources that the fixed estimator offers as revocable, regardless of usage, such as {}"`
	EstimateTarget     float64       `key:"oversubscription_target" default:"0.01" help:"fraction of predictions that actual usage may exceed"`
	EstimateHorizon    time.Duration `key:"oversubscription_horizon" default:"1h" help:"how far ahead usage is predicted"`
	EstimateStep       time.Duration `key:"oversubscription_step" default:"5m" help:"interval over which usage is averaged for predictions"`
	EstimateWarm       time.Duration `key:"oversubscription_warm" default:"30m" help:"how long a task must be observed before its unused resources are offered as revocable"`
	RevocableMargin    string        `key:"oversubscription_margin" default:"0.05" help:"fraction of the node's resources that is deducted from the predicted unused allocation"`
	RevocableMem       string        `key:"oversubscription_mem_share" default:"0.5" help:"fraction of the allocated memory predicted to stay free that is offered as revocable; 0 offers only unallocated memory"`
	RevocableInterval  time.Duration `key:"oversubscribed_resources_interval" default:"15s" help:"minimum interval between increases of revocable resources; decreases apply immediately"`
	SystemCPUs         string        `key:"oversubscription_system_cpus" unset:"measured" help:"CPUs used by processes other than tasks, and so unavailable to tasks; use 0 if these processes yield to tasks"`
	QoS                string        `key:"qos" kind:"switch" default:"on" help:"throttle or evict revocable tasks when they slow down other tasks: on or off"`
	CorrectionInterval time.Duration `key:"qos_correction_interval_min" default:"20s" help:"minimum time between evictions of revocable tasks"`
	MemoryHigh         float64       `key:"qos_memory_high" default:"0.7" help:"fraction of memory in use above which tasks with revocable memory are evicted"`

	_                      struct{}      `section:"Custom executors"`
	ExecutorEnvironment    string        `key:"executor_environment_variables" kind:"json" unset:"none" example:"{\"JAVA_HOME\":\"/usr/lib/jvm/default\"}" help:"environment variables for all tasks and executors, as JSON: {}; variables of the image or command take precedence"`
	ExecutorRegistration   time.Duration `key:"executor_registration_timeout" default:"1m" help:"how long a custom executor may take to subscribe"`
	ExecutorReregistration time.Duration `key:"executor_reregistration_timeout" default:"15s" help:"how long a custom executor may take to resubscribe after the daemon restarts; at most 15s"`
	ExecutorShutdown       time.Duration `key:"executor_shutdown_grace_period" default:"5s" help:"how long a custom executor may take to shut down, unless it sets its own grace period"`
	RecoveryWait           time.Duration `key:"recovery_timeout" default:"15m" help:"how long executors wait for the daemon to come back after it stops"`

	Isolation
	Networks
	ClusterNetwork
	Ingress
	Images
	SecretDir        string `key:"secret_dir" kind:"dir" unset:"none" help:"directory of secrets that tasks can reference, stored as files NAME or NAME/KEY; the directory itself is hidden from tasks"`
	HostPathVolumes  string `key:"host_path_volumes" list:"," unset:"none" example:"/srv,/etc/ssl:ro" help:"host paths, including their subdirectories, that tasks may mount as volumes, such as {}"`
	HostPathCreate   string `key:"host_path_volume_force_creation" list:":" unset:"none" example:"/srv/a:/srv/b" help:"directories under which a missing host path of a volume is created, such as {}"`
	DefaultContainer string `key:"default_container_info" kind:"json" unset:"none" example:"{\"type\":\"MESOS\",\"volumes\":[{\"host_path\":\"/srv\",\"container_path\":\"/srv\",\"mode\":\"RW\"}]}" help:"default volumes and limits for tasks that do not specify a container, as Mesos JSON: {}"`
	LocalVolumes     bool   `key:"local_volumes" help:"allow named volumes with Docker's local driver; any task can use any of them, and they are stored under dir until you delete them"`
	Files

	Version string
	File    string // the configuration file that was read, or ""
}

// ErrConfig is wrapped by errors about a setting. The error text names the setting.
var ErrConfig = errors.New("configuration")

// Settings returns the declarations of Config's fields. The result is shared by many commands and must not be modified.
func Settings() []setting.Setting { return declared() }

var declared = sync.OnceValue(setting.FromStruct[Config])

// HiddenPaths returns the host paths that are hidden from all tasks, whichever user they run as. These are the node's
// own directories and any configured files or directories that hold secrets.
func (c Config) HiddenPaths() []string {
	hidden := []string{c.Dir, "/etc/muster"}
	for _, path := range []string{
		c.File, c.Secrets, c.JWTKey, c.TLSKey, c.SecretDir, strings.TrimPrefix(c.Images.Auth, "file://"),
		c.Record, c.SnapshotDir, c.IngressCertDir, keyArchive(c.TLSKey), c.JoinTokenFile,
	} {
		if path == "" || strings.HasPrefix(strings.TrimSpace(path), "{") { // docker_config may be inline JSON
			continue
		}
		// A path that cannot be made absolute does not exist, so there is nothing to hide.
		if full, err := filepath.Abs(path); err == nil {
			hidden = append(hidden, full)
		}
	}
	return hidden
}

// keyArchive returns the directory that a symlinked key points into, if it holds only PEM files, and "" otherwise.
// Certbot writes each renewed key there under a new name, which running tasks could read.
func keyArchive(key string) string {
	link, err := os.Lstat(key)
	if err != nil || link.Mode()&os.ModeSymlink == 0 {
		return ""
	}
	target, err := filepath.EvalSymlinks(key)
	if err != nil {
		return "" // loading the key reports the error
	}
	entries, err := os.ReadDir(filepath.Dir(target))
	if err != nil || slices.ContainsFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) != ".pem" }) {
		return ""
	}
	return filepath.Dir(target)
}

// VolumeConfig returns the configuration for creating task volumes.
func (c Config) VolumeConfig() volume.Config {
	v := volume.Config{HostPaths: c.HostPathVolumes, CreatableDirs: c.HostPathCreate, Default: c.DefaultContainer, Secrets: secret.Dir(c.SecretDir)}
	v.GroupDir, v.MountRecords = filepath.Join(c.Dir, "group-volumes"), filepath.Join(c.Dir, "host-mounts")
	if c.LocalVolumes {
		v.LocalDir = filepath.Join(c.Dir, "volumes")
	}
	return v
}

// IdentityDir returns the directory for the node's key and membership certificate. QuorumDir holds its Raft state.
func (c Config) IdentityDir() string { return filepath.Join(c.Dir, "identity") }
func (c Config) QuorumDir() string   { return filepath.Join(c.Dir, "quorum") }
func (c Config) TLSDir() string      { return filepath.Join(c.Dir, "tls") }
func (c Config) AgentDir() string    { return filepath.Join(c.Dir, "agent") }

// ContainerDir returns the directory for the container driver's state.
func (c Config) ContainerDir() string { return filepath.Join(c.Dir, "containers") }

// HostPort splits an address that WithDefaults has validated.
func HostPort(address string) (host string, port int) {
	ap, _ := netip.ParseAddrPort(address)
	return ap.Addr().String(), int(ap.Port())
}

// UsersFile returns the path of the node's copy of the cluster's users. It exists once the cluster has had a user.
func (c Config) UsersFile() string { return filepath.Join(c.Dir, "users.json") }

// AuditQueueFile returns the path of the audit records that the node could not yet deliver.
func (c Config) AuditQueueFile() string { return filepath.Join(c.Dir, "audit-queue.json") }
