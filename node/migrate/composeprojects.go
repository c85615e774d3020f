package migrate

import (
	"encoding/json"
	"slices"
	"strings"

	"muster/offers/extension/composelabel"
	"muster/offers/registry"
)

// Compose projects from before 0.5.0 have no edition label. Up to 0.7.0, their short names resolved to virtual IPs, and
// nodes ignored their entries for port 53.

// pinComposeNetworking makes both explicit in each stored definition of such a service, including those that a rollback
// can restore. Neither labels nor published ports are part of a task, so no instance restarts or loses its files.
func pinComposeNetworking(s *registry.State) (changed []*registry.Entry) {
	const store = "services"
	convertAll := func(prefix string, convert jsonEdit) {
		for key, value := range s.EntriesWithPrefix(store, prefix) {
			if converted := convert(value); converted != nil {
				changed = append(changed, put(store, key, converted))
			}
		}
	}
	previous := editFields(editFields(pinComposeDefinition), "previous")
	convertAll("service/", editFields(pinComposeDefinition, "app", "active"))
	convertAll("version/", pinComposeDefinition)
	convertAll("deployment/", previous)
	convertAll("past/", previous)

	slices.SortFunc(changed, func(a, b *registry.Entry) int { return strings.Compare(a.GetKey(), b.GetKey()) })
	return changed
}

// jsonEdit returns the new form of a JSON value, or nil if it needs no change or cannot be decoded.
type jsonEdit func(value []byte) []byte

// editFields applies an edit to the named fields of an object, or to all of them if there are no names.
func editFields(edit jsonEdit, names ...string) jsonEdit {
	return func(value []byte) []byte {
		var fields map[string]json.RawMessage
		if json.Unmarshal(value, &fields) != nil {
			return nil
		}
		changed := false
		for name, field := range fields {
			if len(names) > 0 && !slices.Contains(names, name) {
				continue
			}
			if edited := edit(field); edited != nil {
				fields[name] = edited
				changed = true
			}
		}
		if !changed {
			return nil
		}
		return encodeDecoded(fields)
	}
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

// encodeDecoded encodes a value that was decoded from JSON, which cannot fail.
func encodeDecoded(v any) []byte {
	text, _ := json.Marshal(v)
	return text
}
