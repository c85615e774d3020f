package storage

import (
	"encoding/json"
	"maps"
	"slices"

	"muster/offers/registry"
)

// HeldDeletion is the kind of a held operation whose target is the name of a volume.
const HeldDeletion = "csi"

// HoldDeletions returns the names of the volumes that were being deleted in a recovered state, and the writes that
// make them usable again. Their plugin may have rejected the deletion.
func HoldDeletions(state *registry.State) (writes []*registry.Entry, held []string, err error) {
	entries := state.Entries(StoreName)
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		var v Volume
		if json.Unmarshal(entries[key], &v) != nil || !v.Deleting { // New reports an unreadable record
			continue
		}
		v.Deleting = false
		value, err := json.Marshal(v)
		if err != nil {
			return nil, nil, err
		}
		writes = append(writes, &registry.Entry{Store: new(StoreName), Key: &key, Value: value})
		held = append(held, v.Name)
	}
	return writes, held, nil
}
