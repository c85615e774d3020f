package services

import (
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
)

// createCopies gives the instances that lack a standby copy one.
func (sb *standbys) createCopies(now time.Time, sv *Service) {
	if !sv.wantsStandby() {
		return
	}
	sv.copies.lacking = slices.DeleteFunc(sv.copies.lacking, func(i *Instance) bool {
		if err := sv.checkRetainedCount(i.Index); err != nil {
			sv.copies.waiting = err.Error()
			return false
		}
		n := sv.chooseStandbyNode(i)
		if n != nil {
			c := &protection.Standby{Copy: sv.newCopy(now, i.Index, n), Source: i.ID()}
			sv.requestCreation(c.Copy)
			sb.add(sv, c)
			sb.store(c)
		}
		return n != nil
	})
}

// chooseStandbyNode prefers a node on which the users could continue, then one with the standby copies of their other
// volumes, and then the one with the fewest copies. It returns nil if no node may have the copy.
func (sv *Service) chooseStandbyNode(source *Instance) (best *placement.Node) {
	exclusion, request, beside := sv.standbyExclusion(), sv.moveRequest(source.Index, "-"),
		sv.standbyAgentOfCompanions(source)
	count, own := map[string]int{}, map[string]bool{source.Agent: true}
	for _, c := range sv.copies.byID {
		count[c.Copy.Agent]++
		own[c.Copy.Agent] = own[c.Copy.Agent] || c.Source == source.ID()
	}
	common := sv.commonStandbyAgent(source, exclusion)
	bestRank := []int{2}
	for _, m := range sv.agentTable.list() {
		if m.state != agentActive || own[m.Agent] || !sv.responds(m.Agent) || exclusion(m.Agent) != "" ||
			(common != "" && m.Agent != common) {
			continue
		}
		unusable := !sv.volume.PerNode && request.ExclusionReason(m.Node) != ""
		rank := []int{compareBool(unusable, false), compareBool(m.Agent != beside, false), count[m.Agent]}
		if slices.Compare(rank, bestRank) < 0 {
			best, bestRank = m.Node, rank
		}
	}
	return best
}
