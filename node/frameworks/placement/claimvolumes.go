package placement

import (
	"maps"
	"reflect"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
)

// ClaimVolume describes the volume of a Kubernetes claim to the catalog, which tracks it as a group volume of
// claimvolume.Group. It is never modified.
type ClaimVolume struct {
	Name    string
	Cluster string
	Claim   string           // NAMESPACE/NAME
	Owner   catalog.Consumer // whose secrets its backups use

	// Agent and Host are where the cluster has created or found the volume. They apply until it has a live copy.
	Agent, Host string

	Size     float64           // of its reservation, in MiB
	Pools    []string          // of the nodes that may have its data
	Machines map[string]string // the host names of the agents on which its pods could start, by ID; nil if unknown

	Standby *definition.Standby
	Backup  *definition.Backup
	With    []string // the other volumes of its pods, sorted

	Running  []string // the agents on which a node or a pod may have it mounted
	Obstacle string   // why its pods are not stopped for a move, or ""
}

// SetClaims replaces the volumes of a Kubernetes cluster, which must be sorted. Those of all clusters must be set from
// their stored records before the services' scheduler loads, so that a missing one is known to be deleted.
func (g *GroupVolumes) SetClaims(cluster string, volumes []ClaimVolume) {
	g.update(&g.claimsVersion, g.OnUsers, func() bool {
		if reflect.DeepEqual(g.claims[cluster], volumes) {
			return false
		}
		if g.claims == nil {
			g.claims = map[string][]ClaimVolume{}
		}
		g.claims[cluster] = volumes
		if len(volumes) == 0 {
			delete(g.claims, cluster)
		}
		return true
	})
}

// ClaimsSince returns the volumes of all clusters, in a fixed order, if they have changed since a version.
func (g *GroupVolumes) ClaimsSince(version int) (all []ClaimVolume, current int) {
	defer g.lock()()
	if g.claimsVersion == version {
		return nil, version
	}
	for _, cluster := range slices.Sorted(maps.Keys(g.claims)) {
		all = append(all, g.claims[cluster]...)
	}
	return all, g.claimsVersion
}

// WatchClaims has wake called whenever the home of a claim's volume has changed, until stop is called. wake must not
// block, or call a method of g.
func (g *GroupVolumes) WatchClaims(wake func()) (stop func()) {
	defer g.lock()()
	if g.claimWatchers == nil {
		g.claimWatchers = map[*func()]bool{}
	}
	g.claimWatchers[&wake] = true
	return func() {
		defer g.lock()()
		delete(g.claimWatchers, &wake)
	}
}

func (g *GroupVolumes) wakeClaimWatchers() {
	defer g.lock()()
	for wake := range g.claimWatchers {
		(*wake)()
	}
}
