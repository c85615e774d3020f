package failures

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/offers/acl"
	"muster/offers/registry"
)

// maxDeletions is the number of deleted services whose late reports the leader still recognizes.
const maxDeletions = 1000

func removesService(e *registry.Entry) bool {
	return e.GetStore() == services.Store && e.Value == nil && strings.HasPrefix(e.GetKey(), services.DefinitionKeyPrefix)
}

// TrackDeletions records which services a user's request deletes. Only they lose their records: if a rollback removes a
// service, its failures explain why. If the leader changes during a deletion, the records expire as usual.
func (f *Feature) TrackDeletions(c services.Change) {
	for id, next := range c {
		if next == nil {
			f.deleted.Store(id, time.Now())
		} else {
			f.deleted.Delete(id)
		}
	}
}

// isOrphan reports whether a record belongs to a service that a user has deleted.
func (f *Feature) isOrphan(r record) bool {
	id := placement.ServiceOf(r.Task)
	_, deleted := f.deleted.Load(id)
	return deleted && r.FrameworkPrincipal == acl.BuiltInPrincipal && r.FrameworkName == "marathon" && !f.isDefined(id)
}

// pruneOrphans is like prune, but also deletes the records of removed services.
func (f *Feature) pruneOrphans(tx *feature.Tx[record]) error {
	records, err := tx.List()
	for key, r := range records {
		if f.isOrphan(r) {
			tx.Delete(key)
		}
	}
	if err != nil {
		return err
	}
	f.forgetOldDeletions(time.Now())
	return prune(tx)
}

// forgetOldDeletions keeps the deletions that are in progress, and the latest maxDeletions others. A report that arrives
// after its service's deletion is forgotten expires as usual.
func (f *Feature) forgetOldDeletions(now time.Time) {
	times := map[string]time.Time{}
	for id, when := range f.deleted.Range {
		times[id.(string)] = when.(time.Time)
	}
	newestFirst := slices.SortedFunc(maps.Keys(times), func(a, b string) int { return times[b].Compare(times[a]) })
	for i, id := range newestFirst {
		expired := now.Sub(times[id]) > maxAge
		if expired || (i >= maxDeletions && !f.isDefined(id)) {
			f.deleted.CompareAndDelete(id, times[id])
		}
	}
}

func (f *Feature) isDefined(id string) bool {
	defined := true // in case this node no longer leads
	f.cfg.Terms.Read(func(s *registry.State) { defined = s.Entry(services.Store, services.DefinitionKeyPrefix+id[1:]) != nil })
	return defined
}
