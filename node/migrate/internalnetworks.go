package migrate

import (
	"encoding/json"

	"muster/offers/extension/composelabel"
	"muster/offers/registry"
)

// pinOpenInternalNetworks gives allowAll to a Compose service that has only internal networks. Up to 0.7.0, those
// separated it only from the other services of its project.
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
