package migrate

import (
	"encoding/json"
	"strings"

	"muster/offers/extension/composelabel"
	"muster/offers/registry"
)

// Up to 0.7.0, Compose's networks separated a container only from the other services of its project.

// pinOpenInternalNetworks gives allowAll to a Compose service that has only internal networks.
func pinOpenInternalNetworks(*registry.State) jsonEdit {
	return func(value []byte) []byte {
		var app struct {
			Labels    map[string]string
			AllowFrom []string
		}
		if json.Unmarshal(value, &app) != nil || app.Labels[composelabel.Internal] != "true" || len(app.AllowFrom) > 0 {
			return nil
		}
		return setField(value, "allowAll", true)
	}
}

// pinComposeReach labels a Compose service or job that may connect to other projects from an internal network, or use
// the short name of a service outside all groups.
func pinComposeReach(s *registry.State) jsonEdit {
	hasTopLevel := false
	for key := range s.EntriesWithPrefix(servicesStore, "service/") {
		hasTopLevel = hasTopLevel || strings.Count(key, "/") == 1
	}
	return func(value []byte) []byte {
		var unit struct{ Labels map[string]string }
		if json.Unmarshal(value, &unit) != nil || unit.Labels[composelabel.Project] == "" {
			return nil
		}
		if !hasTopLevel && unit.Labels[composelabel.Internal] != "true" {
			return nil
		}
		unit.Labels[composelabel.Reach] = composelabel.WholeCluster
		return setField(value, "labels", unit.Labels)
	}
}
