package migrate

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"testing"

	"muster/offers/registry"
)

func entriesOf(store string, values map[string]string) (entries []*registry.Entry) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		entries = append(entries, put(store, key, []byte(values[key])))
	}
	return entries
}

// expectEntries compares some of a store's entries as JSON values. An empty text stands for no entry.
func expectEntries(t *testing.T, s *registry.State, store string, want map[string]string) {
	t.Helper()
	for key, text := range want {
		var got, wanted any
		stored := s.Entry(store, key)
		if stored == nil && text == "" {
			continue
		}
		decoded := json.Unmarshal(stored, &got) == nil && json.Unmarshal([]byte(text), &wanted) == nil
		if fields, ok := got.(map[string]any); ok {
			delete(fields, safeDefaultsField) // every entry with definitions gets it
		}
		if !decoded || !reflect.DeepEqual(got, wanted) {
			t.Errorf("%s: got %s, want %s", key, stored, text)
		}
	}
}
