package migrate

import (
	"time"

	"muster/offers/registry"
)

// renewIdleVIPs restarts the retention of the unused virtual IPs in a cluster from before 0.6.0, which kept them without
// a time limit. They would otherwise be released at the upgrade.
func renewIdleVIPs(s *registry.State) []*registry.Entry {
	const (
		resolvesFor = time.Hour // an idle name must not return to the network map
		tolerance   = 24 * time.Hour
	)
	if _, last := editionsOf(s); last >= edition060 {
		return nil
	}
	now := time.Now().UTC()
	e := newEntryEdits(s, "network")
	for name, vip := range decodeEntries[struct {
		IdleSince time.Time `json:"idle_since"`
	}](e.stored, "vip/") {
		if !vip.IdleSince.IsZero() && now.Sub(vip.IdleSince) >= tolerance {
			e.set("vip/"+name, "idle_since", now.Add(-resolvesFor))
		}
	}
	return e.entries()
}
