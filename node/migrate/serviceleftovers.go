package migrate

import (
	"maps"
	"slices"
	"strings"

	"muster/node/frameworks/placement"
	"muster/offers/registry"
)

// deleteServiceLeftovers deletes the records that have outlived their service. A leader during an earlier upgrade did
// not know them, and some releases could store only a part of a large change. No volume is deleted: one that has no
// record is listed as an orphan.
func deleteServiceLeftovers(s *registry.State) []*registry.Entry {
	e := serviceLeftovers{newEntryEdits(s, servicesStore)}
	for _, prefix := range []string{"instance/", "vacant/"} {
		for task, i := range decodeEntries[storedInstance](e.stored, prefix) {
			e.deleteIf(prefix+task, e.isDeleted(i.Service) && !i.isReleased())
		}
	}
	for id, l := range decodeEntries[struct{ Service string }](e.stored, "layer/") {
		e.deleteIf("layer/"+id, e.isDeleted(l.Service))
	}
	for key, r := range decodeEntries[struct{ Instance string }](e.stored, "empty/") {
		e.deleteIf("empty/"+key, e.isDeleted(placement.ServiceOf(r.Instance)))
	}
	e.deleteBackups()
	e.deleteMoves()
	e.deleteDeployments()
	return e.entries()
}

// serviceLeftovers has the parts of deleteServiceLeftovers.
type serviceLeftovers struct{ entryEdits }

// isDeleted reports whether an ID is neither that of a service nor that of a tracked group volume.
func (e serviceLeftovers) isDeleted(id string) bool {
	return e.stored["service"+id] == nil && e.stored["volume"+id] == nil
}

func (e serviceLeftovers) deleteIf(key string, obsolete bool) {
	if obsolete && e.stored[key] != nil {
		e.changed[key] = nil
	}
}

func (e serviceLeftovers) deleteBackups() {
	for path, r := range decodeEntries[struct{ Wiped bool }](e.stored, "backup/") {
		e.deleteIf("backup/"+path, !r.Wiped && e.isDeleted("/"+path))
	}
	for key := range decodeEntries[struct{}](e.stored, "result/") {
		_, path, _ := strings.Cut(key, "/")
		e.deleteIf("result/"+key, e.isDeleted("/"+path) || e.stored["backup/"+path] == nil)
	}
}

// deleteMoves also deletes the moves whose other volumes a leader without moves has attached or wiped as orphans.
func (e serviceLeftovers) deleteMoves() {
	owned := map[string]bool{}
	for _, i := range decodeEntries[storedInstance](e.stored, "instance/") {
		owned[i.id()] = true
	}
	for id, m := range decodeEntries[struct {
		Service string
		Standby *storedInstance // the volumes that the instance does not use
	}](e.stored, "move/") {
		e.deleteIf("move/"+id, e.isDeleted(m.Service) || (m.Standby != nil && owned[m.Standby.id()]))
	}
}

func (e serviceLeftovers) deleteDeployments() {
	for id, d := range decodeEntries[struct{ Previous map[string]struct{} }](e.stored, "deployment/") {
		partial := slices.ContainsFunc(slices.Collect(maps.Keys(d.Previous)), e.isDeleted)
		e.deleteIf("deployment/"+id, partial)
		e.deleteIf("progress/"+id, partial)
	}
}
