package translate

import (
	"path"
	"slices"
	"strings"

	"muster/cmd/muster/compose/allow"
)

// require records that the service needs a node setting. It warns unless the caller checks the nodes.
func (s *service) require(key string, need allow.Need, format string, args ...any) {
	if s.Settings = appendNew(s.Settings, need); !s.ChecksSettings {
		s.warnAt(key, format, args...)
	}
}

func (s *service) requireHostPath(m mount) {
	entry := path.Clean(m.hostPath)
	if strings.ContainsAny(entry, ",:") { // the separators of the settings
		s.warnAt("volumes", "%s is a path on the node: the setting host_path_volumes must allow a parent of it", entry)
		return
	}
	if m.readOnly {
		entry += ":ro"
	}
	s.require("volumes", allow.Need{Setting: allow.HostPaths, Value: entry}, "%s is a path on the node: the service "+
		"starts only if the path exists there and the setting host_path_volumes allows it", m.hostPath)
}

// requirePrivilege is require for the needs that a privileged container does not have.
func (s *service) requirePrivilege(key, setting, value string) {
	if !s.docker.Privileged && !slices.Contains(allow.DefaultCapabilities, value) {
		s.require(key, allow.Need{Setting: setting, Value: value},
			"the service starts only on nodes whose setting %s allows %s", setting, value)
	}
}

// checkRawSockets reports that nodes withhold NET_RAW in the host network, where it could capture the traffic and the
// credentials of all other users.
func (s *service) checkRawSockets() {
	const raw = "NET_RAW"
	switch c := s.config; {
	case !s.hostNetwork() || s.docker.Privileged:
	case listsCapability(c.CapAdd, raw):
		s.require("cap_add", allow.Need{Setting: allow.Capabilities, Value: raw},
			"in the host network, the service starts only on nodes whose setting %s lists %s", allow.Capabilities, raw)
	case !listsCapability(slices.Concat(c.CapAdd, c.CapDrop), raw, "ALL"):
		s.noteAt("network_mode", "raw sockets, which ping and DHCP servers use, are off by default in the host network: "+
			"list %s in cap_add if the service needs them, or else in cap_drop", raw)
	}
}

func listsCapability(names []string, wanted ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		return slices.Contains(wanted, strings.TrimPrefix(strings.ToUpper(name), "CAP_"))
	})
}
