package translate

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/cmd/muster/compose/allow"
	"muster/isolate/lib/cpuset"
	"muster/offers/extension/composelabel"
	"muster/offers/mesos"
)

// takeContainerOptions translates the keys that correspond to options of `docker run`.
func (s *service) takeContainerOptions() {
	c := s.config
	s.optionalParameter("workdir", take(&c.WorkingDir))
	s.optionalParameter("stop-signal", take(&c.StopSignal))
	s.parameter("group-add", take(&c.GroupAdd)...)
	if init := take(&c.Init); init != nil {
		s.parameter("init", strconv.FormatBool(*init))
	}
	if take(&c.ReadOnly) {
		s.parameter("read-only", "true")
	}
	if size := take(&c.ShmSize); size > 0 {
		s.parameter("shm-size", fmt.Sprintf("%.0fm", mebibytes(size)))
	}
	sysctls := take(&c.Sysctls)
	for _, name := range sortedKeys(sysctls) {
		s.parameter("sysctl", name+"="+sysctls[name])
	}
	for _, spec := range take(&c.Tmpfs) {
		target, options, _ := strings.Cut(spec, ":")
		s.addTmpfs("tmpfs", target, strings.Split(options, ","))
	}
	takeIf(&c.Runtime, "runc")
	takeIf(&c.Ipc, "private")
	takeIf(&c.Cgroup, "private")
	takeIf(&c.Isolation, "default")
	takeIf(&c.VolumeDriver, "local")
	s.takeEndpointMode()
	s.takeUlimits()
	s.takePidsLimit()
	s.takeCPUSet()
	s.takePrivileges()
	s.takeLogging()
}

func (s *service) takePidsLimit() {
	limits := cmp.Or(s.config.Deploy.Resources.Limits, &types.Resource{})
	n := cmp.Or(limits.Pids, s.config.PidsLimit)
	if n <= 0 {
		return
	}
	limits.Pids, s.config.PidsLimit = 0, 0
	s.parameter("pids-limit", strconv.FormatInt(n, 10))
	const alwaysAllowed = 4096
	if n > alwaysAllowed {
		s.noteAt("pids_limit", "cannot exceed the node setting pids_limit, by default a quarter of the machine's limit")
	}
}

func (s *service) takeCPUSet() {
	list := take(&s.config.CPUSet)
	if _, err := cpuset.Parse(list); err != nil {
		s.failAt("cpuset", "%v", err)
	}
	s.optionalParameter("cpuset-cpus", list)
}

func (s *service) takeUlimits() {
	limits := take(&s.config.Ulimits)
	for _, name := range sortedKeys(limits) {
		switch l := limits[name]; {
		case l == nil:
		case l.Single != 0:
			s.parameter("ulimit", fmt.Sprintf("%s=%d", name, l.Single))
		case l.Soft < 0 || l.Hard < 0:
			s.parameter("ulimit", name+"=-1")
		default:
			s.parameter("ulimit", fmt.Sprintf("%s=%d:%d", name, l.Soft, l.Hard))
		}
	}
}

func (s *service) takePrivileges() {
	c := s.config
	if s.docker.Privileged = take(&c.Privileged); s.docker.Privileged {
		s.require("privileged", allow.Need{Setting: allow.Privileged, Value: "true"},
			"the service starts only on nodes with the setting allow_privileged")
	}
	s.checkRawSockets()
	s.parameter("cap-drop", s.knownCapabilities("cap_drop", take(&c.CapDrop))...) // first, because it may drop ALL
	s.takeAddedCapabilities()
	for i := range c.Devices {
		s.takeDevice(&c.Devices[i])
	}
	s.takeSecurityOptions()
}

// takeAddedCapabilities gives the capabilities of cap_add only to root, as Docker does. The label alone applies from the
// next container on. A running container of 0.7.0 is recreated only if the file shows that it has another user.
func (s *service) takeAddedCapabilities() {
	added := s.knownCapabilities("cap_add", take(&s.config.CapAdd))
	if len(added) == 0 {
		return
	}
	for _, name := range added {
		s.parameter("cap-add", name)
		s.requirePrivilege("cap_add", allow.Capabilities, name)
	}

	s.labels[composelabel.DockerRestrictions] = "true"
	if user, _ := s.fields["user"].(string); s.Kind == Service && !isRootUser(user) {
		s.setContainerLabel(composelabel.DockerRestrictions, "true")
	}
}

// isRootUser reports whether a value of the form USER[:GROUP] is empty or names root.
func isRootUser(value string) bool {
	user, _, _ := strings.Cut(value, ":")
	return user == "" || user == "0" || user == "root"
}

func (s *service) takeSecurityOptions() {
	newPrivileges := true
	for _, option := range take(&s.config.SecurityOpt) {
		name, value, hasValue := strings.Cut(option, "=")
		if !hasValue {
			name, value, _ = strings.Cut(option, ":")
		}
		s.WantsUnconfined = s.WantsUnconfined || name == "seccomp" && value == "unconfined" && !s.docker.Privileged
		switch set, err := strconv.ParseBool(cmp.Or(value, "true")); {
		case name == "no-new-privileges" && err != nil:
			s.failAt("security_opt", "got %q, expected no-new-privileges=true or false", option)
		case name == "no-new-privileges" && set && s.docker.Privileged:
			s.failAt("security_opt", "%q cannot be combined with privileged: remove one of them", option)
		case name == "no-new-privileges":
			newPrivileges = !set
		case value == "unconfined" && (name == "apparmor" || s.docker.Privileged), name == "label" && value == "disable":
		case name == "seccomp" && value == "unconfined":
			s.disableSeccomp(option)
		case name == "apparmor" && value == "docker-default": // the same as omitting the option
		case name == "apparmor":
			s.failAt("security_opt", "%q is not supported: remove it to run under muster's AppArmor profile", option)
		case name == "seccomp" && s.isDefaultSeccomp(value):
		case name == "seccomp":
			s.failAt("security_opt", "%q is not supported: remove it to run under the node's seccomp profile", option)
		case value == "unconfined":
			s.warnAt("security_opt", "%q is ignored, so the container is more restricted than in Docker", option)
		default:
			s.failAt("security_opt", "%q is not supported: remove it", option)
		}
	}
	if newPrivileges && !s.docker.Privileged {
		s.parameter("security-opt", "no-new-privileges=false")
	}
}

// isDefaultSeccomp reports whether the value of the option seccomp names the default profile, and not a file.
func (s *service) isDefaultSeccomp(value string) bool {
	if value != "default" {
		return value == "builtin"
	}
	_, err := s.Read(filepath.Join(s.Project.WorkingDir, value))
	return errors.Is(err, fs.ErrNotExist)
}

// unconfinedLabel keeps a unit's seccomp filter disabled, so that a new or unreachable node does not cause a restart.
const unconfinedLabel = "muster.compose.unconfined"

// disableSeccomp only warns if the nodes do not allow it, because most images also work with the filter.
func (s *service) disableSeccomp(option string) {
	if !s.Unconfined[s.ID] && s.Deployed[s.ID].Labels[unconfinedLabel] == "" {
		s.warnAt("security_opt", "%q is ignored unless all of the service's nodes have the setting %s",
			option, allow.Unconfined)
		return
	}
	s.labels[unconfinedLabel] = "true"
	s.parameter("seccomp", "unconfined")
	s.requirePrivilege("security_opt", allow.Unconfined, "true")
}

// knownCapabilities returns the canonical names of capabilities, and reports those that nodes do not know.
func (s *service) knownCapabilities(key string, names []string) (known []string) {
	for _, name := range names {
		canonical := strings.TrimPrefix(strings.ToUpper(name), "CAP_")
		if canonical == "ALL" || mesos.CapabilityInfo_Capability_value[canonical] != 0 {
			known = append(known, canonical)
		} else if key == "cap_drop" { // the container would keep the capability that was meant
			s.failAt(key, "%q is not a capability: correct its name", name)
		} else {
			s.warnAt(key, "the capability %q is not supported", name)
		}
	}
	return known
}

func (s *service) takeLogging() {
	l := s.config.Logging
	if l == nil {
		return
	}
	if l.Driver == "none" {
		s.failAt("logging.driver", "none is not supported, because nodes store all output: redirect it in the command, "+
			"or remove the key")
		s.config.Logging = nil
		return
	}
	takeIf(&l.Driver, "json-file", "local")
	if l.Driver != "" {
		return
	}
	for _, option := range []string{"max-size", "max-file"} {
		if value, ok := l.Options[option]; ok {
			s.parameter("log-opt", option+"="+value)
			delete(l.Options, option)
		}
	}
}

// dispensableTmpfsOptions lists the unsupported options that restrict nothing.
var dispensableTmpfsOptions = []string{
	"defaults", "suid", "dev", "sync", "async", "dirsync", "mand", "nomand", "huge", "mpol", "inode32", "inode64",
	"atime", "noatime", "diratime", "nodiratime", "relatime", "norelatime", "strictatime", "nostrictatime",
	"private", "rprivate",
}

func (s *service) addTmpfs(key, target string, options []string) {
	options = slices.DeleteFunc(options, func(option string) bool {
		name, _, _ := strings.Cut(option, "=")
		supported := slices.Contains([]string{
			"size", "nr_inodes", "mode", "uid", "gid", "ro", "rw", "nosuid", "nodev", "exec", "noexec",
		}, name)
		switch {
		case supported || option == "":
		case slices.Contains(dispensableTmpfsOptions, name):
			s.warnAt(key, "the option %q of %s is not applied", option, target)
		default:
			s.failAt(key, "the option %q of %s is not supported: remove it", option, target)
		}
		return !supported
	})
	s.labels[composelabel.DockerRestrictions] = "true"
	s.parameter("tmpfs", strings.TrimSuffix(target+":"+strings.Join(options, ","), ":"))
}
