package definition

import (
	"encoding/json"
	"strings"
)

// Container types.
const (
	DockerContainer = "DOCKER"
	MesosContainer  = "MESOS"
)

// Container describes the image, port mappings and volumes of an app's instances.
type Container struct {
	Type         string          `json:"type" enum:"DOCKER MESOS"`
	Docker       *Docker         `json:"docker,omitempty"`
	PortMappings []PortMapping   `json:"portMappings,omitzero"`
	Volumes      []Volume        `json:"volumes"`
	LinuxInfo    json.RawMessage `json:"linuxInfo,omitempty"` // decoded by Linux
}

// Docker names an image and its run options.
type Docker struct {
	Image      string      `json:"image"`
	ForcePull  bool        `json:"forcePullImage"`
	Privileged bool        `json:"privileged"`
	Parameters []Parameter `json:"parameters"`
	PullConfig *PullConfig `json:"pullConfig,omitempty"`
}

// PullConfig names the secret that holds a Docker configuration file with registry credentials.
type PullConfig struct {
	Secret string `json:"secret"`
}

// Parameter is an option of `docker run`.
type Parameter struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// SlotTemplate in the parameter hostname stands for the instance's index plus one, as in Docker Swarm.
const SlotTemplate = "{{.Task.Slot}}"

// PortMapping forwards a host port to a container port.
type PortMapping struct {
	ContainerPort int               `json:"containerPort"`
	HostPort      *int              `json:"hostPort,omitempty"` // nil if the port is not published on the host
	ServicePort   int               `json:"servicePort"`
	Protocol      string            `json:"protocol" enum:"tcp udp udp,tcp tcp,udp"`
	Name          string            `json:"name,omitempty"`
	Labels        map[string]string `json:"labels,omitempty"`
	NetworkNames  []string          `json:"networkNames,omitempty"`
}

// Volume is a host path, a secret, a config, a persistent volume or an external volume.
type Volume struct {
	ContainerPath string          `json:"containerPath"`
	HostPath      string          `json:"hostPath,omitempty"`
	Mode          string          `json:"mode,omitempty" enum:"RW RO"`
	Secret        string          `json:"secret,omitempty"`
	Config        string          `json:"config,omitempty"`
	GroupVolume   string          `json:"groupVolume,omitempty"`                   // a muster extension
	Initialize    string          `json:"initialize,omitempty" enum:"image empty"` // a muster extension
	Persistent    *Persistent     `json:"persistent,omitempty"`
	External      json.RawMessage `json:"external,omitempty"` // decoded by AsExternal
}

// Persistent is a local volume that outlives the tasks of its instance. Sizes are in MiB.
type Persistent struct {
	Type        string       `json:"type,omitempty" enum:"root path mount"`
	Size        float64      `json:"size"`
	MaxSize     float64      `json:"maxSize,omitempty"`
	ProfileName string       `json:"profileName,omitempty"`
	Constraints []Constraint `json:"constraints,omitempty"`
}

// External is a volume provided by a volume driver on the node.
type External struct {
	Name     string            `json:"name"`
	Provider string            `json:"provider"`
	Options  map[string]string `json:"options"`
	Size     float64           `json:"size"` // in GiB
	Shared   bool              `json:"shared"`
}

// Driver returns the name of the Docker volume driver and its options.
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

// AsExternal decodes an external volume. It returns nil for other volumes.
func (v Volume) AsExternal() (*External, error) {
	if len(v.External) == 0 {
		return nil, nil
	}
	x := &External{}
	return x, json.Unmarshal(v.External, x)
}

// LinuxInfo holds a container's seccomp and IPC settings.
type LinuxInfo struct {
	Seccomp *Seccomp `json:"seccomp,omitempty"`
	IPC     *IPC     `json:"ipcInfo,omitempty"`
}

// Seccomp selects one of the node's seccomp profiles, or none.
type Seccomp struct {
	ProfileName string `json:"profileName,omitempty"`
	Unconfined  bool   `json:"unconfined"`
}

// IPC selects a container's IPC namespace and the size of its /dev/shm.
type IPC struct {
	Mode    string `json:"mode" enum:"PRIVATE SHARE_PARENT"`
	ShmSize int    `json:"shmSize,omitempty"` // in MiB
}

// Linux decodes the container's LinuxInfo. It returns nil if there is none.
func (c *Container) Linux() (*LinuxInfo, error) {
	if c == nil || len(c.LinuxInfo) == 0 {
		return nil, nil
	}
	l := &LinuxInfo{}
	return l, json.Unmarshal(c.LinuxInfo, l)
}
