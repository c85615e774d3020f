package csi

import (
	"encoding/json"
	"maps"
	"slices"

	"muster/offers/registry"
)

// HeldDeletion is the kind of a held operation whose target is the name of a volume.
const HeldDeletion = "csi"

// HoldDeletions returns the names of the volumes that were being deleted in a recovered state, and the writes that
// make them usable again. Their plugin may have rejected the deletion. The writes also set Claim.Recovered.
func HoldDeletions(state *registry.State) (writes []*registry.Entry, held []string, err error) {
	entries := state.Entries(StoreName)
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		var v Volume
		if json.Unmarshal(entries[key], &v) != nil { // New reports an unreadable record
			continue
		}
		if v.Deleting {
			v.Deleting, held = false, append(held, v.Name)
		}
		for n := range v.Claims {
			v.Claims[n].Releasing, v.Claims[n].Recovered = false, true
		}
		value, err := json.Marshal(v)
		if err != nil {
			return nil, nil, err
		}
		writes = append(writes, &registry.Entry{Store: new(StoreName), Key: &key, Value: value})
	}
	return writes, held, nil
}

func (v Volume) hasRecoveredClaim() bool {
	return slices.ContainsFunc(v.Claims, func(c Claim) bool { return c.Recovered })
}
