package storage

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/node/frameworks/storage/protection"
	"muster/offers/tenant"
)

// standbyPollInterval is how often the copies are compared with the instances and nodes. Nothing depends on that for
// safety, because each pass checks its source.
const standbyPollInterval = 3 * time.Second

// standbys gives each live copy of a volume with the field standby a copy on another node.
type standbys struct {
	*core
	watched map[string]bool // the volumes that have or want standby copies
	poll    driver.Ticker

	// withheld means that Passes has omitted a copy that is Following. The reason may end before the next poll sees it.
	withheld bool
}

// standbyPlan is the result of the last reconciliation of a volume's standby copies.
type standbyPlan struct {
	settings *definition.Standby
	lacking  []*Copy         // the live copies that need a new one
	waiting  string          // why they have none
	resizing []*Copy         // see findResizing
	cost     *tenant.Amounts // caches standbyCost

	deleted map[int]protection.DeletedCopies // by index
}

// HasStandbys reports whether any volume has or wants standby copies.
func (cat *Catalog) HasStandbys() bool { return len(cat.standbys.watched) > 0 }

// passiveCopies returns the copies with a passRecord, by ID.
func (vol *Volume) passiveCopies() []*Copy { return sortByID(slices.Collect(maps.Values(vol.passive))) }

// followersOf returns the passive copies whose source has an ID.
func (vol *Volume) followersOf(source string) (found []*Copy) {
	for _, c := range vol.passive {
		if c.Source == source {
			found = append(found, c)
		}
	}
	return sortByID(found)
}

func (vol *Volume) bySource() map[string][]*Copy {
	found := map[string][]*Copy{}
	for _, c := range vol.passiveCopies() {
		found[c.Source] = append(found[c.Source], c)
	}
	return found
}

func (vol *Volume) standbyCost() tenant.Amounts {
	if vol.standby.cost == nil {
		var sum tenant.Amounts
		for _, c := range vol.passive {
			sum = sum.Add(vol.costOfCopy(c))
		}
		vol.standby.cost = &sum
	}
	return *vol.standby.cost
}

func (vol *Volume) wantsStandby() bool {
	return vol.latest() != nil && vol.latest().Standby != nil && vol.active() != nil && vol.active().IsResident()
}

// standbyByID returns nil if there is no such copy.
func (cat *core) standbyByID(id string) (*Volume, *Copy) {
	if vol := cat.volumes[placement.ServiceOf(id)]; vol != nil {
		return vol, vol.passive[id]
	}
	return nil, nil
}

// remove moves copies to the trash. They get no index there, so that they do not compete with their source.
func (sb *standbys) remove(vol *Volume, copies ...*Copy) {
	for _, c := range copies {
		if c.Complete() && !c.Undated {
			vol.rememberDeleted(c.Index, c, c.Time)
		}
		c.Index = instance.NoIndex
		vol.discard(c)
	}
}

// retain ends the passes of copies that may be newer than their source, which then gets another copy. So does a move
// that has borrowed one for its passes.
func (sb *standbys) retain(vol *Volume, copies ...*Copy) {
	for _, c := range copies {
		if m := vol.activeMove(c.Index); m != nil && m.UpdatesStandby() && m.Reads(c.id) {
			sb.mover.applyStep(sb.now, vol, m, retry(Reserving))
		}
		vol.follow(c, "")
	}
}

// retainFollowersIfSwitched handles a node's report of a copy's generation. If that is above the record, the index has
// left the copy and has returned to it. Its standby copies may have followed other data meanwhile.
func (vol *Volume) retainFollowersIfSwitched(c *Copy, reported uint64) {
	if c.hasIndex() && reported > c.Generation() && (vol.recovery != nil || !vol.hasDivergedCopy(c.Index)) {
		vol.standbys.retain(vol, vol.followersOf(c.id)...)
	}
}

func (sb *standbys) setFollowing(copies, chosen []*Copy) {
	for _, c := range copies {
		if c.Following != slices.Contains(chosen, c) {
			c.Following, c.Error = !c.Following, ""
			sb.wakeWorker()
		}
		// Without any chosen copy, nothing replaces this one, and a move may be updating it.
		if c.Following || len(chosen) == 0 {
			c.PassesStopped = time.Time{}
		} else if c.PassesStopped.IsZero() || c.PassesStopped.After(sb.now) { // the clock may have been set back
			c.PassesStopped = sb.now
		}
	}
}

func (sb *standbys) reconcileAll() {
	if sb.withheld {
		sb.withheld = false
		sb.wakeWorker()
	}
	sb.agents.Refresh()
	for _, id := range slices.Sorted(maps.Keys(sb.watched)) {
		if vol := sb.volumes[id]; vol != nil && vol.latest() != nil {
			sb.reconcile(vol)
		} else {
			delete(sb.watched, id)
		}
	}
}

// reconcile decides which copies get passes, which are obsolete, and which instances need a new one.
func (sb *standbys) reconcile(vol *Volume) {
	var lacking []*Copy
	bySource := vol.bySource()
	exclusion := vol.standbyExclusion()
	down := sb.downMatcher()
	for _, live := range vol.liveCopies() {
		copies := bySource[live.ID()]
		delete(bySource, live.ID())
		sb.locate(copies, live.Index)
		if down(live) || !sb.mayCopy(vol, live) {
			sb.setFollowing(copies, nil)
			continue
		}
		if !vol.wantsStandby() {
			sb.remove(vol, copies...)
			continue
		}
		common := vol.commonStandbyAgent(live, exclusion)
		fit := func(c *Copy) Fit {
			site := vol.siteOf(c, live, exclusion)
			site.Apart = common != "" && c.Agent != common
			return c.Fit(vol.latest(), site)
		}
		following, obsolete := chooseStandbys(copies, fit)
		sb.setFollowing(copies, following)
		sb.remove(vol, obsolete...)
		if (len(following) == 0 || fit(following[0]) < Good) && vol.needsStandby(live) {
			lacking = append(lacking, live)
		}
	}
	for _, source := range slices.Sorted(maps.Keys(bySource)) { // no instance has these volumes any more
		sb.setFollowing(bySource[source], nil)
		isNeeded := func(c *Copy) bool { return c.Complete() || vol.isInTransfer(c) }
		sb.remove(vol, slices.DeleteFunc(bySource[source], isNeeded)...)
	}
	if len(lacking) > len(vol.standby.lacking) {
		sb.driver.Revive()
	}
	sb.findResizing(vol)
	vol.standby.cost = nil // nodes may have come or gone
	if len(lacking) == 0 {
		vol.standby.waiting = ""
	}
	if vol.standby.settings != vol.latest().Standby {
		sb.wakeWorker()
	}
	vol.standby.lacking, vol.standby.settings = lacking, vol.latest().Standby
	if vol.owner != nil {
		vol.owner.UpdateNeeds()
	}
}

// locate updates the index and the agent ID of copies, both of which can change.
func (sb *standbys) locate(copies []*Copy, index int) {
	for _, c := range copies {
		if agent := sb.currentAgent(c); agent != c.Agent || index != c.Index {
			c.Agent = agent
			c.Index = index
			sb.storeCopy(c)
		}
	}
}

// mayCopy reports whether an instance's volumes are known to have its current data, and no move uses a copy.
// Otherwise its copies stay as they are.
func (sb *standbys) mayCopy(vol *Volume, live *Copy) bool {
	m := vol.activeMove(live.Index)
	return !vol.isQuarantined() && live.holdsData() &&
		(m == nil || m.From == nil) && vol.doubtAbout(live.Index) == ""
}

// standbyExclusion returns a function that tells why an agent may not get the service's data, or "".
func (vol *Volume) standbyExclusion() func(agent string) string {
	if !vol.wantsStandby() {
		return nil
	}
	excluded := StandbyExclusion(vol.latest())
	return func(agent string) string {
		m, known := vol.agents.ByID[agent]
		if !known {
			return "it is not in the cluster"
		}
		return excluded(m.Node)
	}
}

func (vol *Volume) siteOf(c, source *Copy, exclusion func(agent string) string) Site {
	state := vol.agents.ByID[c.Agent].State
	return Site{
		Excluded: c.Agent == source.Agent || exclusion(c.Agent) != "",
		Draining: state == agents.Draining, Active: state == agents.Active,
	}
}

// inheritedBy returns the standby copies that follow a move's new copy, which must continue the same data. After a
// recovery from one copy, any other may be newer, because the report of its last pass can have been lost.
func (sb *standbys) inheritedBy(vol *Volume, m *Move) []*Copy {
	return slices.DeleteFunc(vol.followersOf(m.Source), func(c *Copy) bool {
		return c == m.Secondary || !m.KeepsLineage() || (m.RestoresCopy() && !m.Reads(c.id))
	})
}
