package migrate

import (
	"encoding/json"

	"muster/offers/registry"
)

// In a service's definition, some absent fields mean less access than they did up to 0.7.0. The shape of a definition
// does not show which meaning its author had, so this release marks each entry that it stores. 0.7.0 drops that mark
// together with the fields that it does not know.

// safeDefaultsField is the mark.
const safeDefaultsField = "safeDefaults"

// oldDefaultPins return the edits that write an old default into a definition, as an ordinary field.
var oldDefaultPins = []func(*registry.State) jsonEdit{
	pinOpenInternalNetworks,
}

// pinOldDefaults applies oldDefaultPins to the definitions of the entries without the mark, and marks those entries.
func pinOldDefaults(s *registry.State) []*registry.Entry {
	var pins []jsonEdit
	for _, pin := range oldDefaultPins {
		pins = append(pins, pin(s))
	}
	e := newEntryEdits(s, servicesStore)
	for prefix, edit := range definitionEdits(editInTurn(pins)) {
		for key, fields := range decodeEntries[map[string]json.RawMessage](e.stored, prefix) {
			if fields == nil || fields[safeDefaultsField] != nil {
				continue
			}
			if edited := edit(e.stored[prefix+key]); edited != nil {
				e.changed[prefix+key] = edited
			}
			e.set(prefix+key, safeDefaultsField, true)
		}
	}
	return e.entries()
}
