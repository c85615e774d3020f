package nodestate

import (
	"strings"

	"muster/offers/acl"
	"muster/offers/mesos"
)

// MountPath is the volume's path in the executor's container.
const MountPath = "/var/lib/node-state"

const groupPrefix, namePrefix = "/kubernetes/", "node-state-"

// Volume returns the group and name of a framework's volume, and whether the framework has one.
func Volume(f *mesos.FrameworkInfo) (group, name string, ok bool) {
	cluster, ok := strings.CutPrefix(f.GetName(), "kubernetes-")
	return groupPrefix + cluster, namePrefix + f.GetId().GetValue(), ok && f.GetPrincipal() == acl.BuiltInPrincipal
}

// Framework returns the ID of the framework that owns a group volume, and whether there is one.
func Framework(group, name string) (id string, ok bool) {
	id, ok = strings.CutPrefix(name, namePrefix)
	return id, ok && strings.HasPrefix(group, groupPrefix)
}
