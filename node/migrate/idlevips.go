package migrate

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"muster/offers/registry"
)

// renewIdleVIPs restarts the retention of the unused virtual IPs in a cluster from before 0.6.0, which kept them without
// a time limit. They would otherwise be released at the upgrade.
func renewIdleVIPs(s *registry.State) (entries []*registry.Entry) {
	const (
		store, field = "network", "idle_since"
		resolvesFor  = time.Hour // an idle name must not return to the network map
		tolerance    = 24 * time.Hour
	)
	if _, last := editionsOf(s); last >= edition060 {
		return nil
	}
	now := time.Now().UTC()
	renewed, _ := now.Add(-resolvesFor).MarshalJSON() // fails only after the year 9999

	vips := s.EntriesWithPrefix(store, "vip/")
	for _, key := range slices.Sorted(maps.Keys(vips)) {
		var record map[string]json.RawMessage
		var since time.Time
		if json.Unmarshal(vips[key], &record) != nil || json.Unmarshal(record[field], &since) != nil {
			continue
		}
		if since.IsZero() || now.Sub(since) < tolerance {
			continue
		}
		record[field] = renewed
		if value, err := json.Marshal(record); err == nil {
			entries = append(entries, put(store, key, value))
		}
	}
	return entries
}
