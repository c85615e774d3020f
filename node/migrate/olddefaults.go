package migrate

import (
	"encoding/json"
	"maps"
	"path"
	"slices"

	"muster/offers/registry"
)

// In a definition, some absent fields mean less access than they did up to 0.7.0. The shape of a definition
// does not show which meaning its author had, so this release marks each entry that it stores. 0.7.0 drops that mark
// together with the fields that it does not know.

// safeDefaultsField is the mark.
const safeDefaultsField = "safeDefaults"

// oldDefaultPins return the edits that write an old default into a service's definition, as an ordinary field.
var oldDefaultPins = []func(*registry.State) jsonEdit{
	pinComposeReach,
	pinOpenInternalNetworks,
	pinPortsOnAllNodes,
	pinOpenTeams,
}

// pinOldDefaults applies oldDefaultPins to the definitions of the entries without the mark, and marks those entries.
func pinOldDefaults(s *registry.State) []*registry.Entry {
	e := newEntryEdits(s, servicesStore)
	latest := e.latestMarkedVersions()
	var pins []jsonEdit
	for _, pin := range oldDefaultPins {
		pins = append(pins, unlessNarrowed(pin(s), latest))
	}
	for prefix, edit := range definitionEdits(editInTurn(pins)) {
		for _, key := range e.unmarked(prefix) {
			e.edit(key, edit)
			e.set(key, safeDefaultsField, true)
		}
	}
	return e.entries()
}

// latestMarkedVersions returns each service's newest stored version that has the mark, by ID. 0.7.0 does not rewrite a
// stable version, so it shows the access that the service last had under this release.
func (e entryEdits) latestMarkedVersions() map[string][]byte {
	versions := decodeEntries[struct {
		ID           string
		SafeDefaults bool
	}](e.stored, "version/")

	latest := map[string][]byte{}
	for _, key := range slices.Sorted(maps.Keys(versions)) { // a key begins with the timestamp
		if v := versions[key]; v.SafeDefaults {
			latest[v.ID] = e.stored["version/"+key]
		}
	}
	return latest
}

// unlessNarrowed does not pin a default that a service has already done without. A leader of 0.7.0 in between would
// otherwise open it for good.
func unlessNarrowed(pin jsonEdit, latest map[string][]byte) jsonEdit {
	return func(value []byte) []byte {
		var app struct{ ID string }
		if json.Unmarshal(value, &app) == nil && latest[app.ID] != nil && changes(pin, latest[app.ID]) {
			return nil
		}
		return pin(value)
	}
}

// pinOldJobDefaults is like pinOldDefaults for jobs. The mark of a job covers its versions.
func pinOldJobDefaults(s *registry.State) []*registry.Entry {
	e, edit := newEntryEdits(s, jobsStore), editFields(pinComposeReach(s), "job")
	for _, key := range e.unmarked("job/") {
		e.edit(key, edit)
		e.set(key, safeDefaultsField, true)
	}
	for key := range s.EntriesWithPrefix(jobsStore, "version/") {
		if job := path.Base(path.Dir(key)); e.changed["job/"+job] != nil {
			e.edit(key, edit)
		}
	}
	return e.entries()
}

// unmarked returns the keys of the decodable entries that have a prefix, and lack the mark.
func (e entryEdits) unmarked(prefix string) (keys []string) {
	for rest, fields := range decodeEntries[map[string]json.RawMessage](e.stored, prefix) {
		if fields != nil && fields[safeDefaultsField] == nil {
			keys = append(keys, prefix+rest)
		}
	}
	return keys
}
