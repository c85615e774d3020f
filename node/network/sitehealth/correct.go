package sitehealth

import (
	"cmp"
	"maps"
	"slices"

	"muster/node/netmap"
)

// Report is a node's announcement.
type Report struct {
	Ready map[string]bool `json:"ready"` // by Backend.Task

	silent bool // the node has stopped announcing
}

// correct returns a copy of m in which each backend has the state that its own node reports. Draining backends stay
// so. A service that would have no ready backend at the site gets the leader's states: its checks may fail only
// because the uplink is down, and a silent node may have lost only its daemon.
func correct(m *netmap.Map, reports map[netmap.NodeID]Report) *netmap.Map {
	corrected := *m
	corrected.Services = maps.Clone(m.Services)
	for name, s := range m.Services {
		served := slices.ContainsFunc(s.Backends, func(b netmap.Backend) bool {
			return reports[b.Node].stateOf(b) == netmap.Ready && m.SameSite(b.Node)
		})
		var backends []netmap.Backend // nil while nothing differs
		for i, b := range s.Backends {
			original := cmp.Or(b.LeaderState, b.State) // after a restart, m has the saved corrections
			state := original
			if served {
				state = reports[b.Node].stateOf(b)
			}
			if state != b.State {
				if backends == nil {
					backends = slices.Clone(s.Backends)
				}
				backends[i].State, backends[i].LeaderState = state, original
			}
		}
		if backends != nil {
			changed := *s
			changed.Backends = backends
			corrected.Services[name] = &changed
		}
	}
	return &corrected
}

func (r Report) stateOf(b netmap.Backend) netmap.State {
	switch ready, reported := r.Ready[b.Task]; {
	case !reported || b.State == netmap.Draining:
		return b.State
	case ready && !r.silent:
		return netmap.Ready
	}
	return netmap.Unready
}
