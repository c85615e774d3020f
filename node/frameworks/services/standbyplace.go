package services

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
)

// place resizes copies, and reserves the missing ones.
func (sb *standbys) place(now time.Time, b *placement.Batch) {
	for _, id := range slices.Sorted(maps.Keys(sb.watched)) {
		sv := sb.services[id]
		if sv == nil || sv.volume != nil { // see createCopies
			continue
		}
		for _, c := range sv.copies.resizing {
			sb.resize(sv, c, b)
		}
		if !sv.wantsStandby() {
			continue
		}
		// Instances differ only in the node that their copy must avoid, so after failures for two nodes, all would fail.
		failed := map[string]bool{}
		sv.copies.lacking = slices.DeleteFunc(sv.copies.lacking, func(i *Instance) bool {
			placed := len(failed) < 2 && sb.reserve(now, sv, i, b)
			if !placed {
				failed[i.Agent] = true
			}
			return placed
		})
	}
}

func (sb *standbys) reserve(now time.Time, sv *Service, source *Instance, b *placement.Batch) bool {
	r, o := sb.chooseNode(sv, source, b)
	if o == nil {
		return false
	}
	var mib float64
	for _, v := range placement.DeclaredVolumes(r.App) {
		mib += v.Size
	}
	if !sb.chargeDisk(sv, mib) {
		return false
	}
	launch := &placement.Instance{ID: placement.InstanceID(sv.id, sb.driver.UUID())}
	b.Reserve(r, o.Node.Agent, launch)
	c := &protection.Standby{Copy: sv.reservedInstance(now, source.Index, o, launch), Source: source.ID()}
	sb.add(sv, c)
	sb.store(c)
	return true
}

// chooseNode prefers a node on which the instance could continue, then one that has had its data, and then the one with
// the fewest copies.
func (sb *standbys) chooseNode(sv *Service, source *Instance, b *placement.Batch) (*placement.Request, *placement.Offer) {
	exclusion, refusals := sv.standbyExclusion(), map[string]placement.Refusal{}
	preferences, move := []*placement.Request{nil}, sv.activeMove(source.Index)
	if !sv.App.IsGlobal() {
		preferences = []*placement.Request{sv.moveRequest(source.Index, "-"), nil}
	}
	common := sv.commonStandbyAgent(source, exclusion)
	beside := cmp.Or(common, sv.standbyAgentOfCompanions(source))
	// A further copy that is apart from its write set would be no better.
	onlyBeside := common != "" && slices.ContainsFunc(volumeRef{sv, source.Index}.standbys(),
		func(c *protection.Standby) bool { return c.Following || !c.Complete() })
	if beside != "" { // a recovery then transfers nothing
		preferences = slices.Insert(preferences, 0, preferences[0])
	}
	for n, preferred := range preferences {
		r := &placement.Request{App: placement.StandbyCopy(sv.App), Refusals: refusals, MaxRefusals: len(b.Offers())}
		for _, c := range sv.copies.byID {
			r.Add(c.Copy.Agent, nil)
		}
		r.Exclude = func(agent string) string {
			switch why := exclusion(agent); {
			case agent == source.Agent:
				return "it has the instance itself"
			case (n == 0 || onlyBeside) && beside != "" && agent != beside:
				return "the standby copies of its group volumes are on another node"
			case move != nil && move.CopiesInstance() && agent == move.Agent: // the data would be sent twice
				return "the instance is moving there"
			case why == "" && preferred != nil:
				return preferred.ExclusionReason(sb.agentTable.byID[agent].Node)
			default:
				return why
			}
		}
		if o := chooseSeeded(*r, sv.relatedCopies(source.Index), b); o != nil {
			return r, o
		}
		if o := b.Choose(r); o != nil {
			return r, o
		}
	}
	delete(refusals, source.Agent)
	selected := placement.Matcher(placement.StandbyCopy(sv.App))
	for _, agent := range slices.Sorted(maps.Keys(refusals)) {
		if r := refusals[agent]; r.Reason != placement.UnfulfilledRole && selected(sb.agents[agent]) {
			sv.copies.waiting = r.Host + ": " + r.Text
		}
	}
	return nil, nil
}

// chooseSeeded returns a suitable offer of a node with one of the copies, or nil.
func chooseSeeded(r placement.Request, related []protection.RelatedCopy, b *placement.Batch) *placement.Offer {
	if len(related) == 0 {
		return nil
	}
	exclude := r.Exclude
	r.Refusals, r.MaxRefusals, r.Exclude = nil, 0, func(agent string) string {
		if !slices.ContainsFunc(related, func(c protection.RelatedCopy) bool { return c.Agent == agent }) {
			return "it has no earlier copy"
		}
		return exclude(agent)
	}
	return b.Choose(&r)
}

func (sv *Service) whyNoStandby() string {
	return "no node can take one (" + cmp.Or(sv.copies.waiting, "no other active node with room matches its pools and constraints") + ")"
}
