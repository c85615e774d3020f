package image

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/go-units"

	"muster/isolate"
	"muster/isolate/session"
	"muster/offers/extension/device"
	"muster/offers/mesos"
)

// options holds the parsed parameters of a DockerInfo, which are flags of `docker run`.
type options struct {
	user, dir, hostname string
	entrypoint          *string
	env                 map[string]string
	unsetEnv            []string
	readOnly            bool
	groups              []string             // additional groups of the container's user
	sysctls             map[string]string    // kernel parameters to set in the container's own namespaces
	container           *mesos.ContainerInfo // the ContainerInfo to which volumes, privileges and rlimits are added
	privileged          bool
	capabilities        isolate.CapabilityChanges
	newPrivileges       bool
	openStdin           bool
	pidsLimit           int64
	stopSignal          string   // "" means the image's stop signal
	cpus                float64  // hard CPU limit; 0 if unset
	quota, period       float64  // hard CPU limit as a quota per period, in microseconds
	home                string   // home directory of the container's user
	writable            []string // directories that stay writable in a read-only root
	first               *bool    // whether the command runs as PID 1; if nil, the Spec and isInit decide
	hold                bool     // see session.InitMode
}

// limits returns the task's resource limits, extended with the CPU limit from the Docker parameters. If the task sets
// its own CPU limit, that limit wins.
func (o *options) limits(task map[string]float64) map[string]float64 {
	cpus := o.cpus
	if o.quota > 0 {
		cpus = o.quota / cmp.Or(o.period, 100_000)
	}
	if _, printed := task["cpus"]; printed || cpus == 0 {
		return task
	}
	task = maps.Clone(task)
	if task == nil {
		task = map[string]float64{}
	}
	task["cpus"] = cpus
	return task
}

// parseDockerInfo applies the DockerInfo of c. It rejects anything that no node can provide, with an error that
// names the field or parameter.
func parseDockerInfo(c *mesos.ContainerInfo) (*options, error) {
	o := &options{env: map[string]string{}, sysctls: map[string]string{}, container: c}
	info := c.GetDocker()
	switch {
	case info.GetVolumeDriver() != "":
		return nil, fmt.Errorf("%w: docker.volume_driver is not supported", isolate.ErrStart)
	case info.GetPrivileged():
		o.privileged = true
		o.linux().EffectiveCapabilities = isolate.AllCapabilities()
	}
	for _, p := range info.GetParameters() {
		known, err := o.set(p.GetKey(), p.GetValue())
		if err != nil {
			return nil, fmt.Errorf("%w: docker.parameters: %s: %w", isolate.ErrStart, p.GetKey(), err)
		}
		if why := parameterAlternatives[p.GetKey()]; why != "" {
			return nil, fmt.Errorf("%w: docker.parameters: %s: not supported: %s", isolate.ErrStart, p.GetKey(), why)
		}
		if !known {
			return nil, fmt.Errorf("%w: docker.parameters: %q is not supported; supported parameters: %s", isolate.ErrStart, p.GetKey(),
				strings.Join(slices.Sorted(maps.Keys(parameters)), ", "))
		}
	}
	return o, nil
}

// parameters holds the handler for each supported parameter. The network step handles dns*, add-host and network-alias.
var parameters = map[string]func(o *options, value string) error{
	"user":       func(o *options, v string) error { o.user = v; return nil },
	"workdir":    func(o *options, v string) error { o.dir = v; return nil },
	"hostname":   func(o *options, v string) error { o.hostname = v; return nil },
	"entrypoint": func(o *options, v string) error { o.entrypoint = &v; return nil },
	"env":        (*options).setEnv,
	"label":      ignoreParameter, // there is no API for querying labels
	"init": func(o *options, v string) error {
		if o.hold = v == session.InitMode; o.hold {
			v = "true"
		}
		with, err := parseBool(v)
		first := !with
		o.first = &first
		return err
	},
	"read-only": func(o *options, v string) (err error) {
		o.readOnly, err = parseBool(v)
		return err
	},
	"interactive": func(o *options, v string) (err error) {
		o.openStdin, err = parseBool(v)
		return err
	},
	"pids-limit": func(o *options, v string) (err error) {
		if o.pidsLimit, err = strconv.ParseInt(v, 10, 32); err != nil || o.pidsLimit <= 0 {
			return fmt.Errorf("%q is not a positive number", v)
		}
		return nil
	},
	"name": ignoreParameter, // containers cannot be looked up by name
	"log-driver": func(_ *options, v string) error {
		if v == "json-file" || v == "local" {
			return nil // nothing to do: the output is always stored on this node and can be read
		}
		return fmt.Errorf("%q is not supported: a container's writes are stored in its sandbox", v)
	},
	"volume-driver": func(_ *options, v string) error {
		if v == "local" {
			return nil // this is Docker's default driver, so there is nothing to change
		}
		return fmt.Errorf("%q is not supported: volumes are directories of the node", v)
	},
	"net":       (*options).sameNetwork,
	"network":   (*options).sameNetwork,
	"group-add": func(o *options, v string) error { o.groups = append(o.groups, v); return nil },
	"sysctl": func(o *options, v string) error {
		name, value, ok := strings.Cut(v, "=")
		if !ok || name == "" {
			return fmt.Errorf("%q is not NAME=value", v)
		}
		o.sysctls[name] = value
		return nil
	},
	"device": func(o *options, v string) error {
		_, err := device.ParseRequest(v, o.privileged) // isolate/runc provides the device
		return err
	},
	"ulimit":     (*options).setLimit,
	"cpus":       func(o *options, v string) error { return parseAmount(&o.cpus, v) },
	"cpu-quota":  func(o *options, v string) error { return parseAmount(&o.quota, v) },
	"cpu-period": func(o *options, v string) error { return parseAmount(&o.period, v) },
	// Swap is a node-wide setting, and is off unless the operator enables it.
	"memory-swap":       ignoreParameter,
	"memory-swappiness": ignoreParameter,
	"log-opt":           ignoreParameter, // node/agent/spec handles max-size and max-file
	"stop-signal": func(o *options, v string) error {
		_, err := parseSignal(v)
		o.stopSignal = v
		return err
	},
	"cap-add": func(o *options, v string) error {
		return parseCapability(&o.capabilities.Add, &o.capabilities.AddAll, v)
	},
	"cap-drop": func(o *options, v string) error {
		return parseCapability(&o.capabilities.Drop, &o.capabilities.DropAll, v)
	},
	"shm-size": (*options).setShm,
	"volume":   (*options).setVolume,
	"mount":    (*options).setMount,
	"rm":       ignoreParameter, // containers are always removed
	"detach":   ignoreParameter, // containers are always detached
	"expose":   ignoreParameter, // all ports are reachable
	"runtime": func(_ *options, v string) error {
		if v == "runc" || v == "nvidia" {
			return nil // nothing to do: containers with GPUs already get the NVIDIA driver
		}
		return fmt.Errorf("%q is not supported", v)
	},
	"tmpfs":         ignoreParameter, // handled by isolate/volume
	"timezone-file": ignoreParameter, // handled by isolate/volume
	"cpuset-cpus":   ignoreParameter, // handled by isolate/runc
	"gpus": func(o *options, v string) error {
		if v != "all" {
			return fmt.Errorf("%q is not supported, only all, which stands for the GPUs in the task's resources", v)
		}
		o.env["NVIDIA_VISIBLE_DEVICES"] = v // makes isolate/device/gpu mount the driver
		return nil
	},
	"pid": func(o *options, v string) error {
		if v != "host" {
			return fmt.Errorf("%q is not supported, only host", v)
		}
		o.linux().SharePidNamespace = new(true) // isolate/runc checks the node's settings
		return nil
	},
	// This is not a value of security-opt, because leaders allow that parameter in restricted groups.
	"seccomp": func(o *options, v string) error {
		if v != "unconfined" {
			return fmt.Errorf("%q is not supported, only unconfined", v)
		}
		o.linux().Seccomp = &mesos.SeccompInfo{Unconfined: new(true)}
		return nil
	},
	"security-opt": func(o *options, v string) error {
		switch strings.Replace(v, ":", "=", 1) {
		case "no-new-privileges", "no-new-privileges=true":
			o.newPrivileges = false
		case "no-new-privileges=false":
			o.newPrivileges = true
		default:
			return fmt.Errorf("%q is not supported, only no-new-privileges", v)
		}
		if o.privileged && !o.newPrivileges {
			return fmt.Errorf("%q cannot be combined with docker.privileged", v)
		}
		return nil
	},
}

func ignoreParameter(*options, string) error { return nil }

// parameterAlternatives holds the advice that error messages give for unsupported Docker parameters. The texts mention
// no field names, because frameworks, services and jobs use different names.
var parameterAlternatives = map[string]string{
	"cpu-shares": ofResources, "memory": ofResources, "memory-reservation": ofResources,
	"stop-timeout": "set the task's kill grace period",
	"health-cmd":   "give the task a health check",
	"publish":      "use port mappings",
	"privileged":   "set docker.privileged",
	"ipc":          "set the IPC mode in the container's Linux settings",
	"restart":      "the scheduler restarts tasks",
}

const ofResources = "set the task's resources and limits"

// sameNetwork accepts a Docker network parameter only if it selects the same network as the fields docker.network and
// network_infos. Other components use those fields to find the container.
func (o *options) sameNetwork(v string) error {
	network := o.container.GetDocker().GetNetwork()
	has := strings.ToLower(network.String())
	if network == mesos.ContainerInfo_DockerInfo_USER && len(o.container.GetNetworkInfos()) > 0 {
		has = o.container.GetNetworkInfos()[0].GetName()
	}
	if v != has {
		return fmt.Errorf("%q conflicts with docker.network, which is %q", v, has)
	}
	return nil
}

// set applies one parameter, and reports whether it is supported.
func (o *options) set(key, value string) (bool, error) {
	if strings.HasPrefix(key, "dns") || key == "add-host" || key == "network-alias" {
		return true, nil
	}
	set := parameters[key]
	if set == nil {
		return false, nil
	}
	return true, set(o, value)
}

func parseAmount(to *float64, v string) (err error) {
	if *to, err = strconv.ParseFloat(v, 64); err != nil || !(*to >= 0 && *to < 1e12) {
		return fmt.Errorf("%q is not a valid amount", v)
	}
	return nil
}

func parseBool(v string) (bool, error) {
	if v == "" {
		return true, nil
	}
	b, err := strconv.ParseBool(v)
	if err != nil {
		return false, fmt.Errorf("%q is neither true nor false", v)
	}
	return b, nil
}

func (o *options) setEnv(v string) error {
	name, value, ok := strings.Cut(v, "=")
	switch {
	case name == "" || strings.Contains(v, "\x00"):
		return fmt.Errorf("%q is not NAME or NAME=value", v)
	case ok:
		o.env[name] = value
	default:
		o.unsetEnv = append(o.unsetEnv, name)
	}
	return nil
}

// removeUnset removes the variables that a parameter names without a value, unless the task sets them. An image's USER
// is kept, so that a definition can remove the agent's default without knowing the image.
func (o *options) removeUnset(env, image []string, task *mesos.CommandInfo) []string {
	return slices.DeleteFunc(env, func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		if !slices.Contains(o.unsetEnv, name) || name == "USER" && slices.Contains(image, v) {
			return false
		}
		return !slices.ContainsFunc(task.GetEnvironment().GetVariables(), func(own *mesos.Environment_Variable) bool {
			return own.GetName() == name
		})
	})
}

// setLimit parses a ulimit parameter: name=soft[:hard].
func (o *options) setLimit(v string) error {
	name, amounts, ok := strings.Cut(v, "=")
	kind, known := mesos.RLimitInfo_RLimit_Type_value["RLMT_"+strings.ToUpper(name)]
	if !ok || !known || kind == 0 {
		return fmt.Errorf("%q is not NAME=soft[:hard]", v)
	}
	l := &mesos.RLimitInfo_RLimit{Type: mesos.RLimitInfo_RLimit_Type(kind).Enum()}
	if amounts != "-1" && amounts != "unlimited" {
		soft, hard, two := strings.Cut(amounts, ":")
		if !two {
			hard = soft
		}
		s, err := strconv.ParseUint(soft, 10, 64)
		h, err2 := strconv.ParseUint(hard, 10, 64)
		if err != nil || err2 != nil {
			return fmt.Errorf("%q is not NAME=soft[:hard]", v)
		}
		l.Soft, l.Hard = &s, &h
	}
	if o.container.RlimitInfo == nil {
		o.container.RlimitInfo = &mesos.RLimitInfo{}
	}
	o.container.RlimitInfo.Rlimits = append(o.container.RlimitInfo.Rlimits, l)
	return nil
}

// setShm parses a shm-size parameter: a number of bytes, with an optional unit such as m or g.
func (o *options) setShm(v string) error {
	n, err := units.RAMInBytes(v)
	if err != nil || n <= 0 || n>>20 > math.MaxUint32 {
		return fmt.Errorf("%q is not a valid size", v)
	}
	o.linux().ShmSize = new(uint32(max(1, n>>20)))
	return nil
}

func (o *options) linux() *mesos.LinuxInfo {
	if o.container.LinuxInfo == nil {
		o.container.LinuxInfo = &mesos.LinuxInfo{}
	}
	return o.container.LinuxInfo
}

// parseCapability parses the value of cap-add or cap-drop into names, or sets all.
func parseCapability(names *[]mesos.CapabilityInfo_Capability, all *bool, v string) error {
	name := strings.TrimPrefix(strings.ToUpper(v), "CAP_")
	number := mesos.CapabilityInfo_Capability_value[name]
	switch {
	case name == "ALL":
		*all = true
	case number == 0:
		return fmt.Errorf("%q is not a known capability", name)
	default:
		*names = append(*names, mesos.CapabilityInfo_Capability(number))
	}
	return nil
}
