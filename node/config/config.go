package config

import (
	"errors"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"muster/isolate/secret"
	"muster/isolate/volume"
	"muster/node/setting"
)

// Config holds a node's settings from the configuration file, the environment and flags. The struct tags are the only
// definition of each setting's name, help text and default. Flags, help output and the manual are generated from them.
type Config struct {
	_          struct{} `section:"The node"`
	Dir        string   `key:"dir" kind:"dir" default:"/var/lib/muster" help:"directory of all that the node keeps"`
	Name       string   `key:"name" unset:"the host's name" help:"this node's name"`
	Hostname   string   `key:"hostname" unset:"the host's name" help:"name that offers tell"`
	Role       string   `key:"role" default:"any" help:"what the node is for, as far as its membership lets it: any, voter, worker or gateway"`
	Region     string   `key:"region" help:"region of the node; with init: the cluster's home region too"`
	Zone       string   `key:"zone" help:"zone of the node: voters are spread over zones"`
	Attributes string   `key:"attributes" list:";" example:"rack:a;zone:west" help:"attributes of the node, as {}"`
	Resources  string   `key:"resources" list:";" example:"cpus:4;mem:8192;gpus:1" help:"what the node offers, as {}; what is not named is detected, but for gpus"`
	LogFile    string   `key:"log_file" kind:"file" unset:"standard error" help:"file to log to; SIGHUP opens it anew"`

	_             struct{}      `section:"Mesh and quorum"`
	Listen        string        `key:"listen" default:"0.0.0.0" help:"IP address of the mesh; :: is IPv6 and IPv4"`
	MeshPort      int           `key:"mesh_port" default:"5055" help:"TCP and UDP port of the mesh"`
	NoMDNS        bool          `key:"no_mdns" help:"do not look for members on the local network"`
	Bootstrap     string        `key:"bootstrap" list:"," example:"host:port,host:port" help:"where members may be, as {}, if none of those met before is where it was"`
	Reachability  string        `key:"reachability" default:"auto" help:"whether other nodes can dial this one: public, private (it is reached by relays), or auto: it finds out"`
	AdvertiseIP   string        `key:"advertise_ip" help:"IP address that other nodes dial, if a NAT forwards it to this one"`
	AdvertisePort int           `key:"advertise_port" unset:"mesh_port" help:"TCP and UDP port that they dial there"`
	Voters        int           `key:"voters" default:"3" help:"how many nodes vote, once there are enough; odd; what most nodes are set to counts"`
	Heartbeat     time.Duration `key:"heartbeat" default:"500ms" help:"silence after which the quorum replaces its leader"`

	Snapshots

	_                 struct{} `section:"HTTP APIs"`
	API               string   `key:"api" default:"127.0.0.1:5050" help:"ip:port of the cluster's API"`
	AgentAPI          string   `key:"agent_api" default:"127.0.0.1:5051" help:"ip:port of this node's agent API"`
	AdvertiseAPI      string   `key:"advertise_api" unset:"api, with the address of the default route if that is 0.0.0.0" help:"ip:port at which clients find the cluster's API"`
	AdvertiseAgentAPI string   `key:"advertise_agent_api" unset:"likewise of agent_api" help:"ip:port at which clients and executors find the agent's API"`
	Announce          string   `key:"announce" unset:"nowhere" example:"zk://zk1:2181,zk2:2181/mesos" help:"ZooKeeper in which the leader keeps its address, for clients that look for Mesos there, as {}"`
	Secrets           string   `key:"secrets" kind:"file" unset:"everybody on this machine may, but its tasks" help:"file of principals and secrets that may call the API, a pair a line or Mesos's JSON"`
	JWTKey            string   `key:"jwt_secret_key" kind:"file" unset:"no tokens" help:"file of the key by which callers may sign tokens, where there are secrets: JWTs by HS256, whose claim sub is the principal; the same on all nodes"`
	JWTAudience       string   `key:"jwt_audience" default:"muster" help:"value that a token's claim aud must include, if it has that claim"`
	ACLs              string   `key:"acls" kind:"json" unset:"everybody everything" help:"who of them may do what: Mesos's JSON, or a file of it; the same on all nodes"`
	TLSCert           string   `key:"tls_cert" kind:"file" unset:"one that the cluster makes" help:"certificate that both APIs show, as PEM with those between it and its root; a newer one counts without a restart"`
	TLSKey            string   `key:"tls_key" kind:"file" unset:"one that the node makes" help:"key of tls_cert, as PEM"`
	TLSNames          string   `key:"tls_names" unset:"none" example:"mesos.example.org,203.0.113.5" help:"additional host names and IP addresses for the certificate that the cluster issues to this node, as {}"`
	TLSOnly           bool     `key:"tls_only" help:"other machines may call the APIs over TLS alone"`
	AuthenticateReads string   `key:"authenticate_http_readonly" kind:"switch" default:"on" help:"whether Mesos's endpoints want credentials for mere reading, by GET, where there are secrets: on or off; /health, /version and /redirect never do"`
	TaskCalls         bool     `key:"allow_calls_of_tasks" help:"without secrets: tasks in the host's network may call the APIs as everybody on this machine may"`
	FrameworkQPS      int      `key:"framework_qps" default:"5000" help:"calls a second that each framework may make; negative: any number"`
	FrameworkCapacity int      `key:"framework_capacity" unset:"four seconds' worth" help:"how many of them at once, after a pause"`
	RateLimits        string   `key:"rate_limits" kind:"json" example:"{\"limits\":[{\"principal\":\"p\",\"qps\":10,\"capacity\":100}]}" help:"calls of all frameworks of a principal, as Mesos's JSON: {}"`

	_                 struct{}      `section:"Agents, as the leader sees them"`
	PingTimeout       time.Duration `key:"agent_ping_timeout" default:"15s" help:"how often an agent is to be heard of"`
	PingTimeouts      int           `key:"max_agent_ping_timeouts" default:"5" help:"so many of them missed, and an agent is unreachable"`
	ReregisterTimeout time.Duration `key:"agent_reregister_timeout" unset:"as long as one may be silent: 75s" help:"how long an agent may be away when its link broke or the leader changed"`
	RemovalRateLimit  string        `key:"agent_removal_rate_limit" unset:"no limit" example:"1/10m" help:"of agents given up because they are silent or away, as {}"`
	RegistryGC        time.Duration `key:"registry_gc_interval" default:"15m" help:"how often agents that are unreachable or gone are forgotten"`
	RegistryAge       time.Duration `key:"registry_max_agent_age" default:"336h" help:"after how long they are forgotten"`
	RegistryCount     int           `key:"registry_max_agent_count" default:"102400" help:"how many of them are remembered"`
	HomeRegion        string        `key:"home_region" unset:"the region of the node that founded the cluster" help:"agents of other regions are for region-aware frameworks only"`

	_                      struct{} `section:"Frameworks"`
	Roles                  string   `key:"roles" list:"," unset:"any" example:"web,db" help:"roles to which frameworks may subscribe, as {}, besides *"`
	NoRootSubmissions      bool     `key:"no_root_submissions" help:"reject frameworks, services and jobs whose user is root"`
	DefaultNetworkName     string   `key:"default_network_name" unset:"none" help:"network of services and jobs that ask for a container network without naming one"`
	MaxCompletedFrameworks int      `key:"max_completed_frameworks" default:"50" zero:"-1" help:"frameworks remembered after they ended; negative: none"`
	MaxCompletedTasks      int      `key:"max_completed_tasks_per_framework" default:"1000" zero:"-1" help:"tasks of each framework remembered after they ended; negative: none"`
	MaxUnreachableTasks    int      `key:"max_unreachable_tasks_per_framework" default:"1000" zero:"-1" help:"tasks of each framework remembered while their agents are unreachable; negative: none"`

	_                  struct{}      `section:"Offers"`
	OfferTimeout       time.Duration `key:"offer_timeout" default:"5m" help:"how long a framework may hold an offer"`
	AllocationInterval time.Duration `key:"allocation_interval" default:"1s" help:"how often all agents are offered, besides the events that cause an offer"`
	MinAllocatable     string        `key:"min_allocatable_resources" default:"cpus:0.01|mem:32" help:"the least that is offered, alternatives between \"|\""`
	Weights            string        `key:"weights" list:"," example:"web=2,db=0.5" help:"weights of roles, as {}; those that are set later stay"`
	SplitOffers        string        `key:"split_offers" list:";" unset:"none is split" example:"cpus:1;mem:1024" help:"the least part of a large agent that is split among frameworks without anything, as {}"`
	GPUsForAll         bool          `key:"offer_gpus_to_all" help:"offer agents with GPUs to frameworks without the capability GPU_RESOURCES too"`
	UnfairNames        string        `key:"fair_sharing_excluded_resource_names" list:"," unset:"none" example:"gpus,licenses" help:"scalars that no share counts, as {}"`
	RecoveryTimeout    time.Duration `key:"allocator_recovery_timeout" default:"10m" help:"after a leader change with quotas: how long offers wait for agents to be back"`
	RecoveryFactor     float64       `key:"allocator_agent_recovery_factor" default:"0.8" help:"for which part of them"`
	ConstraintMemory   int           `key:"offer_constraints_re2_max_mem" default:"4096" help:"bytes that a regular expression in offer constraints may take"`
	ConstraintSize     int           `key:"offer_constraints_re2_max_program_size" default:"100" help:"instructions that it may have"`
	Record             string        `key:"record" kind:"dir" unset:"not kept" help:"directory to keep every decision in while this node leads, for muster replay"`
	RecordEffects      bool          `key:"record_effects" help:"keep what was decided too, not only its hash: replay then shows both"`
	RecordLimit        int           `key:"record_limit" default:"1024" help:"MB of all recordings together; the oldest go first"`

	_                  struct{}      `section:"Lending what is not used"`
	Oversubscription   string        `key:"oversubscription" kind:"switch" default:"off" help:"lend what tasks do not use as revocable resources: on or off"`
	Estimator          string        `key:"oversubscription_estimator" default:"learned" help:"who predicts what tasks will use at most: learned corrects itself by its errors, noop lends nothing"`
	EstimateFixed      string        `key:"oversubscription_fixed" list:";" example:"cpus:2;mem:1024" help:"what the estimator fixed lends of what tasks were allocated, whatever they use, as {}"`
	EstimateTarget     float64       `key:"oversubscription_target" default:"0.01" help:"share of predictions that may be exceeded"`
	EstimateHorizon    time.Duration `key:"oversubscription_horizon" default:"1h" help:"how far ahead is predicted"`
	EstimateStep       time.Duration `key:"oversubscription_step" default:"5m" help:"prediction reckons in means of this long"`
	EstimateWarm       time.Duration `key:"oversubscription_warm" default:"30m" help:"a task known for less lends nothing"`
	LendMargin         string        `key:"oversubscription_margin" default:"0.05" help:"share of the node that is never lent"`
	LendMem            string        `key:"oversubscription_mem_share" default:"0.5" help:"of memory that stays free, so much is lent; 0 lends none"`
	LendInterval       time.Duration `key:"oversubscribed_resources_interval" default:"15s" help:"what is lent grows at most so often; it shrinks at once"`
	SystemCPUs         string        `key:"oversubscription_system_cpus" unset:"as measured" help:"CPUs that what is no task keeps busy, and tasks cannot have; 0 where it yields to them"`
	QoS                string        `key:"qos" kind:"switch" default:"on" help:"hold revocable tasks back where others suffer: on or off"`
	CorrectionInterval time.Duration `key:"qos_correction_interval_min" default:"20s" help:"time between evictions"`
	MemoryHigh         float64       `key:"qos_memory_high" default:"0.7" help:"share of memory in use above which those are evicted who borrow some"`

	_                      struct{}      `section:"Custom executors"`
	ExecutorEnvironment    string        `key:"executor_environment_variables" kind:"json" unset:"none" example:"{\"JAVA_HOME\":\"/usr/lib/jvm/default\"}" help:"variables of all tasks and executors, as JSON: {}; an image's and a command's own win"`
	ExecutorRegistration   time.Duration `key:"executor_registration_timeout" default:"1m" help:"how long a custom executor may take to subscribe"`
	ExecutorReregistration time.Duration `key:"executor_reregistration_timeout" default:"15s" help:"the same after this daemon was started again; at most 15s"`
	ExecutorShutdown       time.Duration `key:"executor_shutdown_grace_period" default:"5s" help:"how long it may take to end, unless it asks for another time"`
	RecoveryWait           time.Duration `key:"recovery_timeout" default:"15m" help:"how long executors wait for this daemon while it is away"`

	Isolation
	Networks
	Images
	SecretDir        string `key:"secret_dir" kind:"dir" unset:"none" help:"directory of secrets that tasks may refer to, by files NAME or NAME/KEY; no task sees it otherwise"`
	HostPathVolumes  string `key:"host_path_volumes" list:"," unset:"nothing" example:"/srv,/etc/ssl:ro" help:"what of the host tasks may be given as volumes, with all in it, as {}"`
	HostPathCreate   string `key:"host_path_volume_force_creation" list:":" unset:"none" example:"/srv/a:/srv/b" help:"directories in which such a path is made if it is not there, as {}"`
	DefaultContainer string `key:"default_container_info" kind:"json" unset:"nothing" example:"{\"type\":\"MESOS\",\"volumes\":[{\"host_path\":\"/srv\",\"container_path\":\"/srv\",\"mode\":\"RW\"}]}" help:"volumes and limits of tasks without a container of their own, as Mesos's JSON: {}"`
	LocalVolumes     bool   `key:"local_volumes" help:"tasks may use named volumes of Docker's driver local: each may use all of them, and they stay below dir until somebody removes them"`
	Files

	Version string
	File    string // the configuration file that was read, or ""
}

// ErrConfig is wrapped by errors about a setting. The error text names the setting.
var ErrConfig = errors.New("configuration")

// Settings returns the declarations of Config's fields. The result is shared by many commands and must not be modified.
func Settings() []setting.Setting { return declared() }

var declared = sync.OnceValue(setting.Of[Config])

// Hidden returns the host paths that no task may see, regardless of its user: the node's own directories, and the files
// and directories with secrets that the settings name.
func (c Config) Hidden() []string {
	hidden := []string{c.Dir, "/etc/muster"}
	for _, path := range []string{c.File, c.Secrets, c.JWTKey, c.SecretDir, strings.TrimPrefix(c.Images.Auth, "file://"), c.Record, c.SnapshotDir} {
		if path == "" || strings.HasPrefix(strings.TrimSpace(path), "{") { // docker_config may be inline JSON
			continue
		}
		if full, err := filepath.Abs(path); err == nil { // if this fails, the file cannot exist either
			hidden = append(hidden, full)
		}
	}
	return hidden
}

// Volumes returns the configuration for creating task volumes.
func (c Config) Volumes() volume.Config {
	v := volume.Config{Dir: filepath.Join(c.Dir, "volume-secrets"), HostPaths: c.HostPathVolumes, Create: c.HostPathCreate, Default: c.DefaultContainer, Secrets: secret.Dir(c.SecretDir)}
	if c.LocalVolumes {
		v.Local = filepath.Join(c.Dir, "volumes")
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

// HostPort splits an address that Defaults has validated.
func HostPort(address string) (host string, port int) {
	ap, _ := netip.ParseAddrPort(address)
	return ap.Addr().String(), int(ap.Port())
}
