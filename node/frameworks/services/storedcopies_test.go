package services

import (
	"encoding/json"
	"strings"

	"muster/node/frameworks/storage"
)

// The key prefixes of the catalog's entries. They are part of the stored format.
const (
	standbyKeys   = "standby/"
	moveKeys      = "move/"
	undeletedKeys = "undeleted/"
	backupKeys    = "backup"
)

// storedFields returns the fields of a stored entry.
func (w moveWorld) storedFields(key string) (fields map[string]any) {
	w.t.Helper()
	w.take()
	w.must(json.Unmarshal(w.entries[key], &fields))
	return fields
}

// reloadWith sets a field of a stored entry, and lets a new leader load it.
func (w moveWorld) reloadWith(key, field string, value any) {
	w.t.Helper()
	fields := w.storedFields(key)
	fields[field] = value
	edited, err := json.Marshal(fields)
	w.must(err)
	w.entries[key] = edited
	w.steps("lead")
}

// keyOfCopy returns the key of a live or lost copy.
func (w moveWorld) keyOfCopy(id string) string {
	w.t.Helper()
	w.take()
	for key := range w.entries {
		if strings.HasPrefix(key, instanceKeys+id) {
			return key
		}
	}
	w.t.Fatalf("the copy %s is not stored", id)
	return ""
}

// describeCopy returns the catalog's description of a copy.
func (w moveWorld) describeCopy(id string) storage.VolumeSet {
	w.t.Helper()
	for _, v := range w.s.Storage().Volumes(nil) {
		if v.Instance == id {
			return v
		}
	}
	w.t.Fatalf("the catalog has no copy %s", id)
	return storage.VolumeSet{}
}
