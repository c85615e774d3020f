package definition

import (
	"path"
	"slices"

	"muster/offers/extension/composelabel"
)

const (
	// ClusterLocality is the locality with which a user confirms that clients may use any instance.
	ClusterLocality = "cluster"
	// LocalityLabel stores ClusterLocality. A leader of 0.7.0 would treat that value in the stored field as the
	// locality node.
	LocalityLabel = "muster.locality"
)

func (a *App) completeLocality() {
	if a.Locality == ClusterLocality {
		a.Locality, a.Labels[LocalityLabel] = "", ClusterLocality
	} else if a.Locality != "" && a.Labels[LocalityLabel] == ClusterLocality {
		delete(a.Labels, LocalityLabel)
	}
}

// HasLocality reports whether the definition selects a locality, which includes ClusterLocality.
func (a *App) HasLocality() bool {
	return a.Locality != "" || a.Labels[LocalityLabel] == ClusterLocality
}

// HasNodeData reports whether the instances can run on several nodes, and mount different data on each.
func (a *App) HasNodeData() bool {
	pins := func(c Constraint) bool {
		return len(c) == 3 && (c[0] == "hostname" || c[0] == "@hostname") && (c[1] == "IS" || c[1] == "CLUSTER")
	}
	return a.Container != nil && slices.ContainsFunc(a.Container.Volumes, Volume.holdsNodeData) &&
		!slices.ContainsFunc(a.Constraints, pins) && a.Labels[composelabel.Follows] == ""
}

func (v Volume) holdsNodeData() bool {
	if x, err := v.AsExternal(); x != nil && err == nil {
		driver, options := x.Driver()
		return driver == "local" && options["type"] != "tmpfs"
	}
	return v.Persistent != nil || v.GroupVolume != "" || path.IsAbs(v.HostPath) && v.Mode != "RO"
}

// MixesNodeData reports whether the clients of a global service can reach another node's data, although the definition
// does not request that.
func (a *App) MixesNodeData() bool {
	// Every service in the host network gets a default port, which is no sign of a server.
	declared := slices.ContainsFunc(a.PortDefinitions, func(p Port) bool { return p.Name != defaultPortName })
	reachable := a.NetworkMode() != HostNetwork || declared || len(a.Publish)+len(a.Expose)+len(a.VIPLabels()) > 0
	return a.IsGlobal() && reachable && a.HasNodeData() && !a.HasLocality()
}

// ComposeName returns the service's name in its Compose file, or "" if it does not come from one.
func (a *App) ComposeName() string { return a.Labels[composelabel.Service] }
