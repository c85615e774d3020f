package subset

import (
	"maps"
	"slices"

	"muster/node/netmap"
)

// Merge adds the result of a Lookup to a partial map. It replaces nothing, because the result may be the older of the
// two.
func Merge(m, found *netmap.Map) *netmap.Map {
	merged, scope := *m, *m.Scope
	scope.Keys = slices.Compact(slices.Sorted(slices.Values(slices.Concat(scope.Keys, found.Scope.Keys))))
	scope.Services = union(scope.Services, found.Scope.Services)
	scope.Spares = union(scope.Spares, found.Scope.Spares)
	merged.Scope, merged.Nodes = &scope, union(m.Nodes, found.Nodes)
	merged.Services, merged.JobTasks = union(m.Services, found.Services), union(m.JobTasks, found.JobTasks)
	for name, other := range found.Services {
		if m.Services[name] == nil || m.Coverage(name) == netmap.AllBackends {
			continue
		}
		merged.Services[name] = m.Services[name].WithBackends(other.Backends)
	}
	return &merged
}

func union[K comparable, V any](preferred, other map[K]V) map[K]V {
	all := make(map[K]V, len(preferred))
	maps.Copy(all, other)
	maps.Copy(all, preferred)
	return all
}
