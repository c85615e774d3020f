package migrate

import (
	"encoding/json"

	"muster/offers/registry"
)

// completeKubernetesClusters fills in three fields of the Kubernetes clusters' definitions.
//
// Up to 0.7.0, baseline was absent if the cluster predated that default, and no admin could choose it to be false.
// Today's definitions always have the field. The leader applies it as it does for an admin's change, without a restart.
//
// A cluster of 0.3.0 has no field expose, and must open no port.
//
// Up to 0.7.0, ports opened on all nodes. Today's definitions always have publishOnAllNodes.
func completeKubernetesClusters(s *registry.State) []*registry.Entry {
	e := newEntryEdits(s, "kubernetes")
	for name, fields := range decodeEntries[map[string]json.RawMessage](e.stored, "") {
		if fields["baseline"] == nil {
			e.set(name, "baseline", true)
		}
		if fields["publishOnAllNodes"] == nil {
			e.set(name, "publishOnAllNodes", true)
		}
		if fields["expose"] == nil {
			e.set(name, "expose", []string{"none"})
		}
	}
	return e.entries()
}
