package migrate

import (
	"encoding/json"
	"maps"
	"slices"

	"muster/offers/registry"
)

// completeKubernetesClusters fills in two fields of the Kubernetes clusters' definitions.
//
// Up to 0.7.0, baseline was absent if the cluster predated that default, and no admin could choose it to be false.
// Today's definitions always have the field. The leader applies it as it does for an admin's change, without a restart.
//
// A cluster of 0.3.0 has no field expose, and must open no port.
func completeKubernetesClusters(s *registry.State) (entries []*registry.Entry) {
	const store = "kubernetes"
	stored := s.Entries(store)
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		var fields map[string]json.RawMessage
		if json.Unmarshal(stored[name], &fields) != nil || fields == nil {
			continue
		}
		completed := map[string]json.RawMessage{"baseline": []byte(`true`), "expose": []byte(`["none"]`)}
		maps.Copy(completed, fields)
		if len(completed) > len(fields) {
			value, _ := json.Marshal(completed) // its parts are valid JSON
			entries = append(entries, put(store, name, value))
		}
	}
	return entries
}
