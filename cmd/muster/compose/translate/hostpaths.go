package translate

import (
	"path"
	"slices"
	"strings"
)

// hostPathUsers returns, for each host path that the project writes to, the services that must stay on one node to see
// the same files. It records the path in their labels.
func (t *translator) hostPathUsers() (sets [][]*service) {
	for _, writer := range t.services {
		for _, written := range writer.pinningMounts() {
			if written.readOnly {
				continue
			}
			overlaps := func(m mount) bool {
				return within(m.hostPath, written.hostPath) || within(written.hostPath, m.hostPath)
			}
			var users []*service
			for _, s := range t.services {
				if slices.ContainsFunc(s.pinningMounts(), overlaps) {
					users = append(users, s)
					s.addToLabel(HostPathsLabel, slug(path.Clean(written.hostPath)))
					s.noteAt("volumes", "the service stays on one node, because it has data in a host path; "+
						"a placement constraint on node.hostname selects that node")
				}
			}
			sets = append(sets, users)
		}
	}
	return sets
}

// pinningMounts returns the service's mounts of host paths, except for those that it may use on any node.
func (s *service) pinningMounts() []mount {
	return slices.DeleteFunc(slices.Clone(s.mounts), func(m mount) bool {
		return m.hostPath == "" || m.anyNode || s.global
	})
}

// within reports whether the absolute path p is dir or lies below it.
func within(p, dir string) bool {
	return strings.HasPrefix(path.Clean(p)+"/", strings.TrimSuffix(path.Clean(dir), "/")+"/")
}

// HasHostData reports whether the unit must stay on its node because of a host path.
func (u *Unit) HasHostData() bool { return len(u.label(HostPathsLabel)) > 0 }

// SharesHostPathWith reports whether the unit has data in the same host path as a deployed service or job.
func (u *Unit) SharesHostPathWith(labels map[string]string) bool {
	return slices.ContainsFunc(u.label(HostPathsLabel), func(entry string) bool {
		return slices.Contains(SplitLabel(labels[HostPathsLabel]), entry)
	})
}
