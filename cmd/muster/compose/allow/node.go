package allow

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strconv"
	"strings"

	"muster/node/config/setting"
	"muster/node/fleet/profile"
)

// The settings that a container can need.
const (
	HostPaths    = "host_path_volumes"
	Capabilities = "bounding_capabilities"
	HostDevices  = "host_devices"
	Devices      = "allowed_devices" // Mesos's setting, which allows a device too
	Privileged   = "allow_privileged"
	Unconfined   = "allow_unconfined_seccomp"
	HostPIDs     = "disallow_sharing_agent_pid_namespace"
	SSHPort      = "allow_published_ssh_port"

	creatableDirs = "host_path_volume_force_creation"
)

// DefaultCapabilities lists the capabilities that a node with default settings allows.
var DefaultCapabilities = []string{
	"AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "NET_BIND_SERVICE", "NET_RAW", "SETFCAP",
	"SETGID", "SETPCAP", "SETUID", "SYS_CHROOT",
}

// Need is an element that a setting must contain, such as /srv:ro.
type Need struct{ Setting, Value string }

// Node holds the settings of a node, and the planned changes.
type Node struct {
	profile.Report
	changes map[string]string
}

func (n *Node) setting(key string) profile.Setting {
	if at := slices.IndexFunc(n.Settings, func(s profile.Setting) bool { return s.Key == key }); at >= 0 {
		return n.Settings[at]
	}
	return profile.Setting{}
}

func (n *Node) value(key string) string { return cmp.Or(n.changes[key], n.setting(key).Value) }

// Lacks reports whether the node's current settings do not meet all needs.
func (n *Node) Lacks(needs []Need) bool {
	current := Node{Report: n.Report}
	return slices.ContainsFunc(needs, func(need Need) bool { return current.extended(need) != "" })
}

// DevicePaths returns the devices among the needs.
func DevicePaths(needs []Need) (paths []string) {
	for _, need := range needs {
		if need.Setting == HostDevices {
			paths = append(paths, need.Value)
		}
	}
	return paths
}

// HasDevices reports whether the node is known to have all the devices. n may be nil.
func (n *Node) HasDevices(paths []string) bool {
	return !slices.ContainsFunc(paths, func(path string) bool { return n == nil || !n.Devices[path] })
}

// HasExceptions reports whether the node may allow more than Lacks can determine.
func (n *Node) HasExceptions() bool {
	return n.value("privileged_roles") != "" || n.value("default_container_info") != ""
}

// Add plans the changes that meet the needs. As in Docker, a missing host path is to be created.
func (n *Node) Add(needs []Need) {
	if n.changes == nil {
		n.changes = map[string]string{}
	}
	for _, need := range needs {
		if value := n.extended(need); value != "" {
			n.changes[need.Setting] = value
		}
		if need.Setting == HostPaths && need.Value != "/:ro" {
			n.Add([]Need{{creatableDirs, strings.TrimSuffix(need.Value, ":ro")}})
		}
	}
}

// extended returns the value of a setting with a need added, or "" if it already meets the need.
func (n *Node) extended(need Need) string {
	switch current := n.value(need.Setting); need.Setting {
	case HostPaths:
		return withPath(current, ",", need.Value)
	case creatableDirs:
		return withPath(current, ":", need.Value)
	case Capabilities:
		return withCapability(cmp.Or(current, n.value("effective_capabilities")), need.Value)
	case HostDevices:
		if allowsDevice(n.value(Devices), need.Value) {
			return ""
		}
		return withPath(current, ",", need.Value)
	case HostPIDs:
		if on, err := setting.ParseBool(current); err == nil && !on { // an unset value is on
			return ""
		}
		return "off"
	default:
		if enabled, _ := strconv.ParseBool(current); enabled { // an unset value is false
			return ""
		}
		return "true"
	}
}

func withPath(list, separator, entry string) string {
	wanted, readOnly := strings.CutSuffix(entry, ":ro")
	for one := range strings.SplitSeq(list, separator) {
		dir, onlyReads := strings.CutSuffix(strings.TrimSpace(one), ":ro")
		dir = strings.TrimSuffix(path.Clean(strings.TrimSuffix(dir, ":rw")), "/")
		if strings.HasPrefix(wanted+"/", dir+"/") && (readOnly || !onlyReads) {
			return ""
		}
	}
	return strings.TrimPrefix(list+separator+entry, separator)
}

func withCapability(list, name string) string {
	var set struct{ Capabilities []string }
	switch list = strings.TrimSpace(list); {
	case list == "all":
		return ""
	case name == "ALL":
		return "all"
	case list == "" && name == "NET_RAW": // in the host network, it is allowed only if the setting lists it
		return strings.Join(DefaultCapabilities, ",")
	case list == "":
		set.Capabilities = slices.Clone(DefaultCapabilities)
	case list != "none" && json.Unmarshal([]byte(list), &set) != nil:
		set.Capabilities = strings.Split(list, ",")
	}
	if slices.ContainsFunc(set.Capabilities, func(c string) bool {
		return strings.TrimPrefix(strings.ToUpper(strings.TrimSpace(c)), "CAP_") == name
	}) {
		return ""
	}
	return strings.Join(append(set.Capabilities, name), ",")
}

// allowsDevice reports whether a value of the setting Devices lists a device.
func allowsDevice(list, device string) bool {
	var current struct {
		Devices []struct{ Device struct{ Path string } } `json:"allowed_devices"`
	}
	if list != "" && json.Unmarshal([]byte(list), &current) != nil {
		return true // the node decides when the container starts
	}
	for _, entry := range current.Devices {
		if entry.Device.Path == device {
			return true
		}
	}
	return false
}
