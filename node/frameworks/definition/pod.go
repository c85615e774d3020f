package definition

import (
	"encoding/json"
	"slices"
)

// Pod is a set of containers that run together and share a network and volumes. In the App that holds a Pod, each
// resource amount is the total for all containers plus the executor.
type Pod struct {
	Containers []PodContainer `json:"containers"`
	Volumes    []PodVolume    `json:"volumes,omitempty"`
	Executor   Amounts        `json:"executorResources"`   // resources of the parent container
	LinuxInfo  *LinuxInfo     `json:"linuxInfo,omitempty"` // applies to the parent container
	// LegacySharedCgroups gives all containers one memory and CPU limit. It is always stored, because 0.7.0 takes its
	// absence for true.
	LegacySharedCgroups bool `json:"legacySharedCgroups"`
}

// PodContainer is a container of a Pod.
type PodContainer struct {
	Name           string              `json:"name"`
	Exec           *Exec               `json:"exec,omitempty"`
	Resources      Amounts             `json:"resources"`
	ResourceLimits *Limits             `json:"resourceLimits,omitempty"`
	Endpoints      []Endpoint          `json:"endpoints,omitempty"`
	Image          *PodImage           `json:"image,omitempty"`
	Environment    map[string]Variable `json:"environment,omitempty"`
	User           string              `json:"user,omitempty"`
	HealthCheck    *PodHealthCheck     `json:"healthCheck,omitempty"`
	Check          *PodCheck           `json:"check,omitempty"`
	VolumeMounts   []VolumeMount       `json:"volumeMounts,omitempty"`
	Artifacts      []Fetch             `json:"artifacts,omitempty"`
	Labels         map[string]string   `json:"labels,omitempty"`
	Lifecycle      *Lifecycle          `json:"lifecycle,omitempty"`
	LinuxInfo      *LinuxInfo          `json:"linuxInfo,omitempty"`
	TTY            bool                `json:"tty,omitempty"`
}

// Exec is the command of a container or a check. A container without an Exec runs its image's default command.
type Exec struct {
	Command            PodCommand `json:"command"`
	OverrideEntrypoint *bool      `json:"overrideEntrypoint,omitempty"`
}

// PodCommand is either a command line for /bin/sh or a program with its arguments.
type PodCommand struct {
	Shell string   `json:"shell,omitempty"`
	Argv  []string `json:"argv,omitempty"`
}

// Endpoint is a port of a pod's container.
type Endpoint struct {
	Name          string            `json:"name"`
	ContainerPort int               `json:"containerPort,omitempty"`
	HostPort      *int              `json:"hostPort,omitempty"` // nil if the port is not published on the host
	Protocol      []string          `json:"protocol,omitempty"`
	Labels        map[string]string `json:"labels,omitempty"`
	NetworkNames  []string          `json:"networkNames,omitempty"`
}

// PodImage is the image of a pod's container.
type PodImage struct {
	Kind       string            `json:"kind" enum:"DOCKER"`
	ID         string            `json:"id"`
	ForcePull  bool              `json:"forcePull,omitempty"`
	PullConfig *PullConfig       `json:"pullConfig,omitempty"`
	Labels     map[string]string `json:"labels,omitempty"` // stored and returned by the API, but otherwise unused
}

// Lifecycle controls how a container is stopped.
type Lifecycle struct {
	KillGracePeriod *float64 `json:"killGracePeriodSeconds,omitempty"`
}

// PodVolume is a volume that containers mount by name. It is a host path, a secret, a config or a persistent volume.
// If none of these is set, it is a temporary directory that is deleted with the instance.
type PodVolume struct {
	Name       string      `json:"name"`
	Host       string      `json:"host,omitempty"`
	Secret     string      `json:"secret,omitempty"`
	Config     string      `json:"config,omitempty"`
	Persistent *Persistent `json:"persistent,omitempty"`
}

// VolumeMount mounts a PodVolume in a container.
type VolumeMount struct {
	Name      string `json:"name"`
	MountPath string `json:"mountPath"`
	ReadOnly  bool   `json:"readOnly,omitempty"`
}

// Probe is the test that a check of a pod's container runs. Exactly one field is set.
type Probe struct {
	HTTP *struct {
		Endpoint string `json:"endpoint"`
		Path     string `json:"path,omitempty"`
		Scheme   string `json:"scheme,omitempty" enum:"HTTP HTTPS"`
	} `json:"http,omitempty"`
	TCP *struct {
		Endpoint string `json:"endpoint"`
	} `json:"tcp,omitempty"`
	Exec *Exec `json:"exec,omitempty"`
}

// PodHealthCheck is the health check of a pod's container.
type PodHealthCheck struct {
	Probe
	GracePeriod float64 `json:"gracePeriodSeconds"`
	Interval    float64 `json:"intervalSeconds"`
	MaxFailures int     `json:"maxConsecutiveFailures"`
	Timeout     float64 `json:"timeoutSeconds"`
	Delay       float64 `json:"delaySeconds"`
}

// UnmarshalJSON decodes a health check with defaults for missing fields.
func (c *PodHealthCheck) UnmarshalJSON(b []byte) error {
	type plain PodHealthCheck
	*c = PodHealthCheck{GracePeriod: 300, Interval: 60, Timeout: 20, MaxFailures: 3, Delay: 15}
	return json.Unmarshal(b, (*plain)(c))
}

// PodCheck is a check of a pod's container whose result is reported but has no effect.
type PodCheck struct {
	Probe
	Interval float64 `json:"intervalSeconds"`
	Timeout  float64 `json:"timeoutSeconds"`
	Delay    float64 `json:"delaySeconds"`
}

// UnmarshalJSON decodes a check with defaults for missing fields.
func (c *PodCheck) UnmarshalJSON(b []byte) error {
	type plain PodCheck
	*c = PodCheck{Interval: 60, Timeout: 20, Delay: 15}
	return json.Unmarshal(b, (*plain)(c))
}

// Endpoints returns the endpoints of all containers, in order.
func (p *Pod) Endpoints() (out []Endpoint) {
	for _, c := range p.Containers {
		out = append(out, c.Endpoints...)
	}
	return out
}

// Endpoint returns the index of the named endpoint in Endpoints, or -1.
func (p *Pod) Endpoint(name string) int {
	return slices.IndexFunc(p.Endpoints(), func(e Endpoint) bool { return e.Name == name })
}

// Volume returns the named volume.
func (p *Pod) Volume(name string) (PodVolume, bool) {
	if at := slices.IndexFunc(p.Volumes, func(v PodVolume) bool { return v.Name == name }); at >= 0 {
		return p.Volumes[at], true
	}
	return PodVolume{}, false
}
