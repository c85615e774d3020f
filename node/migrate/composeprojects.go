package migrate

import (
	"encoding/json"
	"slices"

	"muster/offers/extension/composelabel"
	"muster/offers/registry"
)

// Compose projects from before 0.5.0 have no edition label. Up to 0.7.0, their short names resolved to virtual IPs, and
// nodes ignored their entries for port 53.

// pinComposeNetworking makes both explicit in each stored definition of such a service, including those that a rollback
// can restore. Neither labels nor published ports are part of a task, so no instance restarts or loses its files.
func pinComposeNetworking(s *registry.State) []*registry.Entry {
	return editServiceDefinitions(s, pinComposeDefinition)
}

func pinComposeDefinition(value []byte) []byte {
	var app struct {
		Labels  map[string]string
		Publish []json.RawMessage
	}
	if json.Unmarshal(value, &app) != nil || app.Labels[composelabel.Project] == "" ||
		app.Labels[composelabel.Edition] == composelabel.CurrentEdition {
		return nil
	}
	open := slices.DeleteFunc(slices.Clone(app.Publish), func(entry json.RawMessage) bool {
		var published struct{ Port int }
		return json.Unmarshal(entry, &published) == nil && published.Port == 53
	})
	if app.Labels[composelabel.EndpointMode] == "vip" && len(open) == len(app.Publish) {
		return nil
	}

	app.Labels[composelabel.EndpointMode] = "vip"
	value = editFields(func([]byte) []byte { return encodeDecoded(app.Labels) }, "labels")(value)
	if len(open) < len(app.Publish) {
		value = editFields(func([]byte) []byte { return encodeDecoded(open) }, "publish")(value)
	}
	return value
}
