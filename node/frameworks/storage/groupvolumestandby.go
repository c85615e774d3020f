package storage

import (
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/placement"
)

// createCopies gives the instances that lack a standby copy one.
func (sb *standbys) createCopies(now time.Time, vol *Volume) {
	if !vol.wantsStandby() {
		return
	}
	vol.standby.lacking = slices.DeleteFunc(vol.standby.lacking, func(live *Copy) bool {
		if err := vol.checkRetainedCount(live.Index); err != nil {
			vol.standby.waiting = err.Error()
			return false
		}
		if a := vol.group.arrangements[live.ID()]; a != nil && a.mayBeDeleted && !vol.hasUsersOn(live.Agent) {
			vol.standby.waiting = live.Host + " has to confirm that the volume still exists"
			return false
		}
		n := vol.chooseStandbyNode(live)
		if n != nil {
			c := vol.newCopy(now, live.Index, n)
			c.passRecord = &passRecord{Source: live.id}
			vol.requestCreation(c)
			vol.enter(c, incoming)
		}
		return n != nil
	})
}

// deferReplacement keeps a standby copy that a user deletes from being replaced until its source is confirmed again.
// It does not hasten that, because remaining users would get an empty volume in the place of a deleted one.
func (vol *Volume) deferReplacement(c *Copy) {
	if vol.group != nil && vol.group.arrangements[c.Source] != nil {
		vol.group.arrangements[c.Source].mayBeDeleted = true
	}
}

// chooseStandbyNode prefers a node on which the users could continue, then one with the standby copies of their other
// volumes, and then the one with the fewest copies. It returns nil if no node may have the copy.
func (vol *Volume) chooseStandbyNode(source *Copy) (best *placement.Node) {
	exclusion := vol.standbyExclusion()
	request := vol.moveRequest(source.Index, "-")
	beside := vol.standbyAgentOfCompanions(source)
	count, own := map[string]int{}, map[string]bool{source.Agent: true}
	for _, c := range vol.passive {
		count[c.Agent]++
		own[c.Agent] = own[c.Agent] || c.Source == source.ID()
	}
	common := vol.commonStandbyAgent(source, exclusion)
	bestRank := []int{2}
	for _, m := range vol.agents.List() {
		if m.State != agents.Active || own[m.Agent] || !vol.agents.Responds(m.Agent) || exclusion(m.Agent) != "" ||
			(common != "" && m.Agent != common) {
			continue
		}
		unusable := !vol.group.PerNode && request.ExclusionReason(m.Node) != ""
		rank := []int{compareBool(unusable, false), compareBool(m.Agent != beside, false), count[m.Agent]}
		if slices.Compare(rank, bestRank) < 0 {
			best, bestRank = m.Node, rank
		}
	}
	return best
}
