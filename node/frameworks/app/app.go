package app

import (
	"encoding/json"
	"strings"
	"time"
)

// App is what one service shall be. Memory and disk are in MiB, times in seconds. An App is
// never modified, only replaced.
type App struct {
	ID                    string              `json:"id"`
	Cmd                   string              `json:"cmd,omitempty"`
	Args                  []string            `json:"args,omitempty"`
	User                  string              `json:"user,omitempty"`
	Env                   map[string]Variable `json:"env,omitempty"`
	Secrets               map[string]Secret   `json:"secrets,omitempty"`
	Instances             int                 `json:"instances"`
	CPUs                  float64             `json:"cpus"`
	Mem                   float64             `json:"mem"`
	Disk                  float64             `json:"disk"`
	GPUs                  float64             `json:"gpus"`
	ResourceLimits        *Limits             `json:"resourceLimits,omitempty"`
	Executor              string              `json:"executor"`
	ExecutorResources     *Amounts            `json:"executorResources,omitempty"` // of a custom executor
	Constraints           []Constraint        `json:"constraints,omitempty"`
	AcceptedResourceRoles []string            `json:"acceptedResourceRoles,omitempty"`
	Role                  string              `json:"role"`
	Fetch                 []Fetch             `json:"fetch,omitempty"`
	Container             *Container          `json:"container,omitempty"`
	Networks              []Network           `json:"networks"`
	PortDefinitions       []Port              `json:"portDefinitions,omitzero"` // in the host's network only
	RequirePorts          bool                `json:"requirePorts"`
	HealthChecks          []HealthCheck       `json:"healthChecks,omitempty"`
	ReadinessChecks       []ReadinessCheck    `json:"readinessChecks,omitempty"`
	Check                 json.RawMessage     `json:"check,omitempty"`
	Dependencies          []string            `json:"dependencies,omitempty"`
	Labels                map[string]string   `json:"labels"`

	BackoffSeconds        float64         `json:"backoffSeconds"`
	BackoffFactor         float64         `json:"backoffFactor"`
	MaxLaunchDelaySeconds float64         `json:"maxLaunchDelaySeconds"`
	KillGracePeriod       *float64        `json:"taskKillGracePeriodSeconds,omitempty"`
	ShutdownDelay         float64         `json:"shutdownDelaySeconds,omitempty"` // Marathon has none
	KillSelection         string          `json:"killSelection"`
	UpgradeStrategy       UpgradeStrategy `json:"upgradeStrategy"`
	UnreachableStrategy   Unreachable     `json:"unreachableStrategy"`
	TTY                   bool            `json:"tty,omitempty"`

	Pod *Pod `json:"pod,omitempty"` // nil: the App is no pod

	Version     string      `json:"version,omitempty"`
	VersionInfo VersionInfo `json:"versionInfo,omitzero"`
}

// VersionInfo says when the App became what it is. Instances run the configuration of
// LastConfigChange; what has changed since needs no new ones.
type VersionInfo struct {
	LastScaling      string `json:"lastScalingAt"`
	LastConfigChange string `json:"lastConfigChangeAt"`
}

// Timestamp writes a time as Marathon does.
func Timestamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// Secret says where a secret is found.
type Secret struct {
	Source string `json:"source"`
}

// Limits are above what is requested; "unlimited" is -1.
type Limits struct {
	CPUs *Limit `json:"cpus,omitempty"`
	Mem  *Limit `json:"mem,omitempty"`
}

// Fetch is a file that is brought into the sandbox.
type Fetch struct {
	URI        string `json:"uri"`
	Extract    bool   `json:"extract"`
	Executable bool   `json:"executable"`
	Cache      bool   `json:"cache"`
	DestPath   string `json:"destPath,omitempty"`
}

// Network modes.
const (
	HostNetwork      = "host"
	BridgeNetwork    = "container/bridge"
	ContainerNetwork = "container"
)

// Network is one that the instances are in.
type Network struct {
	Mode   string            `json:"mode"`
	Name   string            `json:"name,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
}

// Port is one in the host's network. Protocol may be "udp,tcp".
type Port struct {
	Port     int               `json:"port"`
	Protocol string            `json:"protocol"`
	Name     string            `json:"name,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
}

// Container is what the instances have of their own.
type Container struct {
	Type         string          `json:"type"`
	Docker       *Docker         `json:"docker,omitempty"`
	PortMappings []PortMapping   `json:"portMappings,omitzero"`
	Volumes      []Volume        `json:"volumes"`
	LinuxInfo    json.RawMessage `json:"linuxInfo,omitempty"`
}

// Container types.
const (
	DockerContainer = "DOCKER"
	MesosContainer  = "MESOS"
)

// Docker names an image and how it is run.
type Docker struct {
	Image      string      `json:"image"`
	ForcePull  bool        `json:"forcePullImage"`
	Privileged bool        `json:"privileged"`
	Parameters []Parameter `json:"parameters"`
	PullConfig *struct {
		Secret string `json:"secret"`
	} `json:"pullConfig,omitempty"`
}

// Parameter is an option of `docker run`.
type Parameter struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// PortMapping leads from a port of the host to one of the container.
type PortMapping struct {
	ContainerPort int               `json:"containerPort"`
	HostPort      *int              `json:"hostPort,omitempty"` // nil: none
	ServicePort   int               `json:"servicePort"`
	Protocol      string            `json:"protocol"`
	Name          string            `json:"name,omitempty"`
	Labels        map[string]string `json:"labels,omitempty"`
	NetworkNames  []string          `json:"networkNames,omitempty"`
}

// Volume is one of: a path of the host, a secret, a persistent or an external volume.
type Volume struct {
	ContainerPath string          `json:"containerPath"`
	HostPath      string          `json:"hostPath,omitempty"`
	Mode          string          `json:"mode,omitempty"`
	Secret        string          `json:"secret,omitempty"`
	Persistent    *Persistent     `json:"persistent,omitempty"`
	External      json.RawMessage `json:"external,omitempty"`
}

// External is a volume that a driver of the node provides.
type External struct {
	Name     string            `json:"name"`
	Provider string            `json:"provider"`
	Options  map[string]string `json:"options"`
	Size     float64           `json:"size"` // in GiB
	Shared   bool              `json:"shared"`
}

// Driver is that of Docker's volumes, and what it is told.
func (x External) Driver() (name string, options map[string]string) {
	options = map[string]string{}
	for key, value := range x.Options {
		if key = strings.TrimPrefix(key, "dvdi/"); key == "driver" {
			name = value
		} else {
			options[key] = value
		}
	}
	return name, options
}

// AsExternal reads what an external volume says, nil for others.
func (v Volume) AsExternal() (*External, error) {
	if len(v.External) == 0 {
		return nil, nil
	}
	x := &External{}
	return x, json.Unmarshal(v.External, x)
}

// LinuxInfo is what a container may, and shares.
type LinuxInfo struct {
	Seccomp *struct {
		ProfileName string `json:"profileName"`
		Unconfined  bool   `json:"unconfined"`
	} `json:"seccomp"`
	IPC *struct {
		Mode    string `json:"mode"`
		ShmSize int    `json:"shmSize"` // in MiB
	} `json:"ipcInfo"`
}

// Linux reads what a container says of it, nil for nothing.
func (c *Container) Linux() (*LinuxInfo, error) {
	if c == nil || len(c.LinuxInfo) == 0 {
		return nil, nil
	}
	l := &LinuxInfo{}
	return l, json.Unmarshal(c.LinuxInfo, l)
}

// Custom: the App has an executor of its own, by its path. One that was stored before they were known has no resources
// for it, and none.
func (a *App) Custom() bool {
	return a.Executor != "" && a.Executor != "//cmd" && a.ExecutorResources != nil
}

// Persistent is a volume that outlasts its instance's tasks.
type Persistent struct {
	Type        string       `json:"type,omitempty"`
	Size        float64      `json:"size"`
	MaxSize     float64      `json:"maxSize,omitempty"`
	ProfileName string       `json:"profileName,omitempty"`
	Constraints []Constraint `json:"constraints,omitempty"`
}

// HealthCheck is done by the agents, whatever its protocol.
type HealthCheck struct {
	Protocol      string   `json:"protocol"`
	Path          string   `json:"path,omitempty"`
	Command       *Command `json:"command,omitempty"`
	PortIndex     *int     `json:"portIndex,omitempty"`
	Port          *int     `json:"port,omitempty"`
	GracePeriod   float64  `json:"gracePeriodSeconds"`
	Interval      float64  `json:"intervalSeconds"`
	Timeout       float64  `json:"timeoutSeconds"`
	MaxFailures   int      `json:"maxConsecutiveFailures"`
	Delay         float64  `json:"delaySeconds"`
	IgnoreHTTP1xx bool     `json:"ignoreHttp1xx"`
	IPProtocol    string   `json:"ipProtocol,omitempty"`
}

// Command is a line for /bin/sh.
type Command struct {
	Value string `json:"value"`
}

// ReadinessCheck says during a deployment when an instance counts.
type ReadinessCheck struct {
	Name         string  `json:"name"`
	Protocol     string  `json:"protocol"`
	Path         string  `json:"path"`
	PortName     string  `json:"portName"`
	Interval     float64 `json:"intervalSeconds"`
	Timeout      float64 `json:"timeoutSeconds"`
	Statuses     []int   `json:"httpStatusCodesForReady"`
	PreserveLast bool    `json:"preserveLastResponse"`
}

// UpgradeStrategy bounds what an update does to the number of instances.
type UpgradeStrategy struct {
	MinimumHealthCapacity float64 `json:"minimumHealthCapacity"`
	MaximumOverCapacity   float64 `json:"maximumOverCapacity"`
}

// Kill selections.
const (
	YoungestFirst = "YOUNGEST_FIRST"
	OldestFirst   = "OLDEST_FIRST"
)

// Mode of the network that the instances are in.
func (a *App) Mode() string {
	if len(a.Networks) == 0 {
		return HostNetwork
	}
	return a.Networks[0].Mode
}

// Resident: the instances have persistent volumes.
func (a *App) Resident() bool {
	if a.Pod != nil {
		return a.Pod.resident()
	}
	if a.Container == nil {
		return false
	}
	for _, v := range a.Container.Volumes {
		if v.Persistent != nil {
			return true
		}
	}
	return false
}
