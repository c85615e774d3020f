package storage

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/instance"
)

// expectedChanges lists the only fields that get other values, by cluster.
var expectedChanges = map[string][]string{
	// A copy has one state, so it is no longer lost once it is being deleted.
	"wipe of a lost copy": {"instance.lost"},
	// A directory has no task, and is always stored as if that had been killed.
	"group volume that has only backups": {"instance.state"},
	// A borrowed copy has one record, with the ports of its move. A new leader copies the instance again.
	"recovery from a standby copy": {"standby.copy.ports"},
	"move to a standby copy": {
		"move.attempt", "move.from.ports", "move.phase", "move.standby.staged", "standby.copy.ports",
	},
}

// testdata/previous-release.json has the catalog's entries as leaders of the previous release have written them, for
// several clusters. The backup results have their own entries, as after package migrate. Such a leader must find the
// same values after one of this release has stored them again.
func TestRecordsOfThePreviousReleaseAreStoredUnchanged(t *testing.T) {
	text, err := os.ReadFile("testdata/previous-release.json")
	if err != nil {
		t.Fatal(err)
	}
	var clusters map[string]map[string]json.RawMessage
	if err := json.Unmarshal(text, &clusters); err != nil {
		t.Fatal(err)
	}

	kinds := map[string]bool{}
	for name, stored := range clusters {
		t.Run(name, func(t *testing.T) {
			written := loadAndStore(t, stored)
			var changed []string
			for key, value := range stored {
				kind, _, _ := strings.Cut(key, "/")
				kinds[kind] = true
				changed = append(changed, changedFields(kind, decodeFields(t, value), decodeFields(t, written[key]))...)
			}
			slices.Sort(changed)
			if !slices.Equal(changed, expectedChanges[name]) {
				t.Errorf("the fields %q have changed, want %q; got\n%s", changed, expectedChanges[name], written)
			}
			if len(written) != len(stored) {
				t.Errorf("got the keys %q, want %q", slices.Sorted(maps.Keys(written)), slices.Sorted(maps.Keys(stored)))
			}
		})
	}

	want := []string{"backup", "instance", "move", "result", "standby", "undeleted", "vacant", "volume"}
	if got := slices.Sorted(maps.Keys(kinds)); !slices.Equal(got, want) {
		t.Errorf("the test data has the records %q, want %q", got, want)
	}
}

// changedFields returns the paths at which two decoded JSON values differ.
func changedFields(path string, before, after any) (changed []string) {
	old, wasObject := before.(map[string]any)
	next, isObject := after.(map[string]any)
	if reflect.DeepEqual(before, after) {
		return nil
	}
	if !wasObject || !isObject {
		return []string{path}
	}
	for name, value := range old {
		changed = append(changed, changedFields(path+"."+name, value, next[name])...)
	}
	for name := range next {
		if _, existed := old[name]; !existed {
			changed = append(changed, path+"."+name)
		}
	}
	return changed
}

// decodeFields returns nil for a missing entry.
func decodeFields(t *testing.T, value []byte) (fields map[string]any) {
	if value != nil {
		if err := json.Unmarshal(value, &fields); err != nil {
			t.Fatal(err)
		}
	}
	return fields
}

// loadAndStore loads a catalog, and returns the entries that it writes for all its records.
func loadAndStore(t *testing.T, stored map[string]json.RawMessage) map[string][]byte {
	cat := newCatalog()
	entries := map[string][]byte{}
	var shared []string
	for key, value := range stored {
		entries[key] = value
		if strings.HasPrefix(key, instanceKeys) || strings.HasPrefix(key, "vacant/") {
			shared = append(shared, key)
		}
		id, _ := decodeFields(t, value)["service"].(string)
		if service, isBackup := strings.CutPrefix(key, backupKeys); isBackup {
			id = service
		}
		if id != "" && !IsGroupVolume(id) {
			addService(cat, id)
		}
	}
	if failed := cat.Load(entries, shared); len(failed) > 0 {
		t.Fatal(failed)
	}

	for _, key := range shared {
		i := &instance.Instance{}
		if err := json.Unmarshal(entries[key], i); err != nil {
			t.Fatal(err)
		}
		if i.Vacant() { // its service holds it
			cat.driver.Write(key, cat.volumes[i.Service].InstanceRecord(i))
		}
	}
	storeAll(cat)

	written := map[string][]byte{}
	writes, _ := cat.driver.TakeOutput()
	for _, e := range writes {
		written[e.GetKey()] = e.Value
	}
	return written
}

func storeAll(cat *Catalog) {
	for _, vol := range cat.volumes {
		if vol.group != nil {
			vol.storeSettings()
		}
		for _, c := range vol.copies {
			vol.storeCopy(c)
		}
		for _, m := range vol.moves {
			cat.mover.store(m)
		}
	}
	for service, r := range cat.backups.records {
		cat.backups.store(service)
		for index := range r.Instances {
			cat.backups.storeResult(service, index)
		}
	}
}
