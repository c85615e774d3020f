package services

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
)

// The instances of a service with persistent volumes are replicas of each other. Compose files usually define one
// service per member instead, such as etcd1, etcd2 and etcd3. Such services form one replica set.

// maxReplicaServices is the size above which similar services count as independent, like one database per customer.
// It also limits the cost of placing one of them.
const maxReplicaServices = 16

// replicaKey is equal for the services of a replica set.
type replicaKey struct{ group, name, image string }

// replicaSets holds the services of each replica set, sorted by ID.
type replicaSets map[replicaKey][]*Service

var (
	// memberMarks matches the parts of a name that distinguish members: numbers, a final letter, and roles.
	memberMarks = regexp.MustCompile(`\d+|-[a-z]$|primary|secondary|master|slave|replica|standby|leader|follower|-`)
	// imageVersion matches the tag and digest, which differ while the members are updated one by one.
	imageVersion = regexp.MustCompile(`[:@][^/]*$`)
)

// replicaKeyOf returns the zero value if a definition has no volumes to spread. a may be nil.
func replicaKeyOf(a *definition.App) replicaKey {
	if a == nil || !a.IsResident() || a.IsGlobal() {
		return replicaKey{}
	}
	group, name := path.Split(a.ID)
	if a.Container == nil || a.Container.Docker == nil {
		return replicaKey{group: group, name: name}
	}
	return replicaKey{
		group: group,
		name:  memberMarks.ReplaceAllString(name, ""),
		image: imageVersion.ReplaceAllString(a.Container.Docker.Image, ""),
	}
}

// update moves a service to the set of its latest definition.
func (sets replicaSets) update(sv *Service) {
	old, key := sv.replicaKey, replicaKeyOf(sv.App)
	if key == old {
		return
	}

	sets[old] = slices.DeleteFunc(sets[old], func(other *Service) bool { return other == sv })
	if len(sets[old]) == 0 {
		delete(sets, old)
	}

	sv.replicaKey = key
	if key != (replicaKey{}) {
		at, _ := slices.BinarySearchFunc(sets[key], sv, func(a, b *Service) int { return strings.Compare(a.id, b.id) })
		sets[key] = slices.Insert(sets[key], at, sv)
	}
}

// replicaSet returns the services whose volumes are spread together, including sv. It is nil if sv has none to spread.
func (sv *Service) replicaSet() []*Service {
	set := sv.replicaSets[sv.replicaKey]
	if len(set) > maxReplicaServices {
		return []*Service{sv}
	}
	return set
}

func (sv *Service) isReplica(i *Instance) bool { return i.Resident() && !i.Spare && !sv.isLost(i) }

// countReplicas returns how many replicas of the services each agent will have when their moves have finished.
func countReplicas(services ...*Service) map[string]int {
	counts := map[string]int{}
	for _, sv := range services {
		sv.volume.CountReplicas(counts)
	}
	return counts
}
