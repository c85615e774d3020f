package storage

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
)

// CancelWipe stops destroying the volumes of a wiped instance. Volumes that still exist, or that come back from their
// node's trash, are then orphaned.
func (cat *Catalog) CancelWipe(now time.Time, id string) {
	if r := cat.releases.byID[id]; r != nil {
		cat.releases.canceled[id] = r.Generation()
		cat.volumes[r.Service].forget(r.Copy)
		cat.scheduler.Tick(now)
	}
}

// RecordUndeleted stores where the undeleted volumes of a deleted service are. If the service is created while their
// agent is not registered, it then waits for them instead of starting empty.
func (cat *Catalog) RecordUndeleted(id string, machines []placement.Machine) {
	cat.scheduler.CountOrphans(machines)
	service := placement.ServiceOf(id)
	if c := cat.findUndeleted(service, machines)[id]; c != nil && cat.App(service) == nil {
		c.undeleted = true
		cat.ensureVolume(service).enter(c, unclaimed)
	}
}

// findUndeleted returns a spare copy for each of a service's undeleted orphans on the machines, by instance ID.
func (cat *Catalog) findUndeleted(service string, machines []placement.Machine) map[string]*Copy {
	found := map[string]*Copy{}
	for _, m := range machines {
		for _, r := range m.Reservations() {
			// A volume of generation 0 may be an incomplete copy.
			if r.UndeletedIndex == nil || r.Generation == 0 || placement.ServiceOf(r.Instance) != service {
				continue
			}
			if v, err := cat.findCopy(r.Instance, machines); err == nil && v.State == Orphaned {
				v.record.Index = v.CopyOf
				v.record.user.Spare = true
				found[r.Instance] = v.record
			}
		}
	}
	return found
}

// AdoptUndeleted gives a new service the undeleted volumes of its predecessor, each at its old index. They are spare,
// so they are used before any volume is created. Volumes that do not fit the definition stay orphaned.
func (cat *Catalog) AdoptUndeleted(vol *Volume) {
	if vol.latest() == nil || !vol.latest().IsResident() {
		return
	}
	machines := cat.policy.Unoffered()
	found := cat.findUndeleted(vol.id, machines)
	for _, c := range vol.copiesWhere(func(c *Copy) bool { return c.undeleted }) {
		id := c.id
		registered := slices.ContainsFunc(machines, func(m placement.Machine) bool { return m.Node().Agent == c.Agent })
		if _, err := cat.findCopy(id, machines); !registered && errors.Is(err, definition.ErrUnknown) {
			found[id] = c
		}
		vol.forget(c)
	}
	for _, c := range slices.SortedFunc(maps.Values(found), func(a, b *Copy) int {
		return cmp.Or(cmp.Compare(b.Generation(), a.Generation()), cmp.Compare(a.id, b.id))
	}) {
		if !vol.isContested(c) && len(vol.owner.InstancesAt(c.Index)) == 0 && checkAttach(vol, c, true, 0) == nil {
			vol.switchTo(c.Index, c, firstCopy)
		}
	}
}

// isContested reports whether a copy is in dispute, or another one that may have its index is. After a restored
// snapshot, the mark of an undelete may be older than a move, so only the judge or a user can choose.
func (vol *Volume) isContested(c *Copy) bool {
	return slices.ContainsFunc(vol.disputedCopies(), func(rival *Copy) bool {
		index := vol.evidenceFor(rival).index
		return rival.id == c.id || index == c.Index || index == instance.NoIndex
	})
}
