package services

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/offers/tenant"
)

const standbyKeys = "standby/" // followed by the copy's instance ID

// standbyPollInterval is how often the copies are compared with the instances and nodes. Nothing depends on that for
// safety, because each pass checks its source.
const standbyPollInterval = 3 * time.Second

// standbys gives each instance of a service with the field standby a copy on another node.
type standbys struct {
	*state
	recoverer *recoverer
	releases  *releases
	watched   map[string]bool // the services that have or want copies
	poll      ticker
}

// serviceStandbys holds the standby copies of one service.
type serviceStandbys struct {
	byID     map[string]*protection.Standby // by the copy's instance ID
	cost     *tenant.Amounts                // caches standbyCost
	settings *definition.Standby            // as last reconciled
	lacking  []*Instance                    // those that need a new copy
	waiting  string                         // why they have none
	resizing []*protection.Standby          // see findResizing

	deleted   map[int]protection.DeletedCopies // by index
	undecided map[string]bool                  // the IDs of the copies that are Undecided
}

func (all serviceStandbys) bySource() map[string][]*protection.Standby {
	found := map[string][]*protection.Standby{}
	for _, id := range slices.Sorted(maps.Keys(all.byID)) {
		c := all.byID[id]
		found[c.Source] = append(found[c.Source], c)
	}
	return found
}

func (sv *Service) standbyCost() tenant.Amounts {
	if sv.copies.cost == nil {
		var sum tenant.Amounts
		for _, c := range sv.copies.byID {
			sum = sum.Add(sv.costOfCopy(c.Copy))
		}
		sv.copies.cost = &sum
	}
	return *sv.copies.cost
}

func (sv *Service) wantsStandby() bool {
	return sv.App != nil && sv.App.Standby != nil && sv.Active != nil && sv.Active.IsResident()
}

// standbyByID returns nil if there is no such copy.
func (s *state) standbyByID(id string) (*Service, *protection.Standby) {
	if sv := s.services[placement.ServiceOf(id)]; sv != nil {
		return sv, sv.copies.byID[id]
	}
	return nil, nil
}

func (sb *standbys) load(value []byte) error {
	c := &protection.Standby{}
	if err := json.Unmarshal(value, c); err != nil {
		return err
	}
	if c.Copy == nil || sb.services[c.Copy.Service] == nil {
		return errors.New("the standby copy has no service")
	}
	sb.add(sb.services[c.Copy.Service], c)
	return nil
}

func (sb *standbys) add(sv *Service, c *protection.Standby) {
	setKey(&sv.copies.byID, c.Copy.ID(), c)
	delete(sv.copies.undecided, c.Copy.ID())
	if c.Undecided {
		setKey(&sv.copies.undecided, c.Copy.ID(), true)
	}
	sv.copies.cost, sb.changed[sv.id] = nil, true
}

func (sb *standbys) store(c *protection.Standby) { sb.write(standbyKeys+c.Copy.ID(), c) }

// forget deletes a copy's record, and leaves its volumes alone.
func (sb *standbys) forget(sv *Service, c *protection.Standby) {
	delete(sv.copies.byID, c.Copy.ID())
	delete(sv.copies.undecided, c.Copy.ID())
	sv.copies.cost, sb.changed[sv.id] = nil, true
	sb.write(standbyKeys+c.Copy.ID(), nil)
	sb.emit(Event{VolumeWork: true})
}

// remove moves copies to the trash. They get no index there, so that they do not compete with their source.
func (sb *standbys) remove(sv *Service, copies ...*protection.Standby) {
	for _, c := range copies {
		sb.forget(sv, c)
		if c.Complete() && !c.Undated {
			sv.rememberDeleted(c.Copy.Index, c.Copy, c.Time)
		}
		c.Copy.Index = instance.NoIndex
		sb.releases.start(c.Copy)
	}
}

// forgetIncomplete prepares a recovered state. Its incomplete copies may have data by now, so they become orphans.
func (sb *standbys) forgetIncomplete(sv *Service) {
	for _, id := range slices.Sorted(maps.Keys(sv.copies.byID)) {
		if c := sv.copies.byID[id]; !c.Complete() {
			sb.forget(sv, c)
		}
	}
}

// retain ends the passes of copies that may be newer than their source, which then gets another copy.
func (sb *standbys) retain(copies ...*protection.Standby) {
	for _, c := range copies {
		c.Source = ""
		sb.store(c)
	}
}

func (sb *standbys) setFollowing(copies, chosen []*protection.Standby) {
	for _, c := range copies {
		if c.Following != slices.Contains(chosen, c) {
			c.Following, c.Error = !c.Following, ""
			sb.emit(Event{VolumeWork: true})
		}
	}
}

func (sb *standbys) reconcileAll() {
	sb.refreshAgents()
	for _, id := range slices.Sorted(maps.Keys(sb.watched)) {
		if sv := sb.services[id]; sv != nil && sv.App != nil {
			sb.reconcile(sv)
		} else {
			delete(sb.watched, id)
		}
	}
}

// reconcile decides which copies get passes, which are obsolete, and which instances need a new one.
func (sb *standbys) reconcile(sv *Service) {
	var lacking []*Instance
	bySource, exclusion, down := sv.copies.bySource(), sv.standbyExclusion(), sb.downMatcher()
	for _, i := range sv.sortedInstances() {
		copies := bySource[i.ID()]
		delete(bySource, i.ID())
		sb.locate(copies, i.Index)
		if down(i) || !sb.mayCopy(sv, i) {
			sb.setFollowing(copies, nil)
			continue
		}
		if !sv.wantsStandby() {
			sb.remove(sv, copies...)
			continue
		}
		common := sv.commonStandbyAgent(i, exclusion)
		fit := func(c *protection.Standby) protection.Fit {
			site := sv.siteOf(c.Copy, i, exclusion)
			site.Apart = common != "" && c.Copy.Agent != common
			return c.Fit(sv.App, site)
		}
		following, obsolete := protection.ChooseStandbys(copies, fit)
		sb.setFollowing(copies, following)
		sb.remove(sv, obsolete...)
		if !i.Spare && (len(following) == 0 || fit(following[0]) < protection.Good) {
			lacking = append(lacking, i)
		}
	}
	for _, source := range slices.Sorted(maps.Keys(bySource)) { // no instance has these volumes any more
		sb.setFollowing(bySource[source], nil)
		sb.remove(sv, slices.DeleteFunc(bySource[source], (*protection.Standby).Complete)...)
	}
	if len(lacking) > len(sv.copies.lacking) {
		sb.driver.Revive()
	}
	sb.findResizing(sv)
	sv.copies.cost = nil // nodes may have come or gone
	sb.policy.Ledger.Set(quotaAccount(sv.id), sv.countUsage())
	if len(lacking) == 0 {
		sv.copies.waiting = ""
	}
	if sv.copies.settings != sv.App.Standby {
		sb.emit(Event{VolumeWork: true})
	}
	sv.copies.lacking, sv.copies.settings = lacking, sv.App.Standby
	sv.updateDemand()
}

// locate updates the index and the agent ID of copies, both of which can change.
func (sb *standbys) locate(copies []*protection.Standby, index int) {
	for _, c := range copies {
		if agent := sb.currentAgent(c.Copy); agent != c.Copy.Agent || index != c.Copy.Index {
			c.Copy.Agent, c.Copy.Index = agent, index
			sb.store(c)
		}
	}
}

// mayCopy reports whether an instance's volumes are known to have its current data, and no move uses a copy.
// Otherwise its copies stay as they are.
func (sb *standbys) mayCopy(sv *Service, i *Instance) bool {
	m := sv.activeMove(i.Index)
	return sv.problem == "" && i.Resident() && i.VolumePhase() == instance.Confirmed &&
		(m == nil || m.From == nil) && sb.recoverer.recoveryHold(sv, i.Index) == ""
}

// standbyExclusion returns a function that tells why an agent may not get the service's data, or "".
func (sv *Service) standbyExclusion() func(agent string) string {
	if !sv.wantsStandby() {
		return nil
	}
	excluded := protection.StandbyExclusion(sv.App)
	return func(agent string) string {
		m, known := sv.agentTable.byID[agent]
		if !known {
			return "it is not in the cluster"
		}
		return excluded(m.Node)
	}
}

func (sv *Service) siteOf(c, source *Instance, exclusion func(agent string) string) protection.Site {
	state := sv.agentTable.byID[c.Agent].state
	return protection.Site{
		Excluded: c.Agent == source.Agent || exclusion(c.Agent) != "",
		Draining: state == agentDraining, Active: state == agentActive,
	}
}

// handOver is called when a move has switched. The copies follow the new volumes only if those continue the same data.
// After a recovery from one copy, any other may be newer, because the report of its last pass can have been lost.
func (sb *standbys) handOver(sv *Service, m *protection.Move, next *Instance) {
	if c := sv.copies.byID[next.ID()]; c != nil {
		sb.forget(sv, c)
	}
	for _, c := range sv.copies.bySource()[m.Source] {
		if m.KeepsLineage() && (!m.RestoresCopy() || m.Reads(c.Copy.ID())) {
			c.Source, c.Following = next.ID(), false
			sb.store(c)
		}
	}
}
