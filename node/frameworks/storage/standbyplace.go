package storage

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
)

// place resizes copies, and reserves the missing ones.
func (sb *standbys) place(now time.Time, b *placement.Batch) {
	for _, id := range slices.Sorted(maps.Keys(sb.watched)) {
		vol := sb.volumes[id]
		if vol == nil || vol.group != nil { // see createCopies
			continue
		}
		for _, c := range vol.standby.resizing {
			sb.resize(vol, c, b)
		}
		if !vol.wantsStandby() {
			continue
		}
		// Instances differ only in the node that their copy must avoid, so after failures for two nodes, all would fail.
		failed := map[string]bool{}
		vol.standby.lacking = slices.DeleteFunc(vol.standby.lacking, func(live *Copy) bool {
			placed := len(failed) < 2 && sb.reserve(now, vol, live, b)
			if !placed {
				failed[live.Agent] = true
			}
			return placed
		})
	}
}

func (sb *standbys) reserve(now time.Time, vol *Volume, source *Copy, b *placement.Batch) bool {
	r, o := sb.chooseNode(vol, source, b)
	if o == nil {
		return false
	}
	var mib float64
	for _, v := range placement.DeclaredVolumes(r.App) {
		mib += v.Size
	}
	if !sb.chargeDisk(vol, mib) {
		return false
	}
	launch := &placement.Instance{ID: placement.InstanceID(vol.id, sb.driver.UUID())}
	b.Reserve(r, o.Node.Agent, launch)
	c := vol.reservedCopy(now, source.Index, o, launch)
	c.passRecord = &passRecord{Source: source.id}
	vol.enter(c, incoming)
	return true
}

// chooseNode prefers a node on which the instance could continue, then one that has had its data, and then the one with
// the fewest copies.
func (sb *standbys) chooseNode(vol *Volume, source *Copy, b *placement.Batch) (*placement.Request, *placement.Offer) {
	exclusion, refusals := vol.standbyExclusion(), map[string]placement.Refusal{}
	preferences, move := []*placement.Request{nil}, vol.activeMove(source.Index)
	if !vol.latest().IsGlobal() {
		preferences = []*placement.Request{vol.moveRequest(source.Index, "-"), nil}
	}
	common := vol.commonStandbyAgent(source, exclusion)
	beside := cmp.Or(common, vol.standbyAgentOfCompanions(source))
	// A further copy that is apart from its write set would be no better.
	onlyBeside := common != "" && slices.ContainsFunc(volumeRef{vol, source.Index}.standbys(),
		func(c *Copy) bool { return c.Following || !c.Complete() })
	if beside != "" { // a recovery then transfers nothing
		preferences = slices.Insert(preferences, 0, preferences[0])
	}
	for n, preferred := range preferences {
		r := &placement.Request{App: placement.StandbyCopy(vol.latest()), Refusals: refusals,
			MaxRefusals: len(b.Offers())}
		for _, c := range vol.passive {
			r.Add(c.Agent, nil)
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
				return preferred.ExclusionReason(sb.agents.ByID[agent].Node)
			default:
				return why
			}
		}
		if o := chooseSeeded(*r, vol.relatedCopies(source.Index), b); o != nil {
			return r, o
		}
		if o := b.Choose(r); o != nil {
			return r, o
		}
	}
	delete(refusals, source.Agent)
	selected := placement.Matcher(placement.StandbyCopy(vol.latest()))
	for _, agent := range slices.Sorted(maps.Keys(refusals)) {
		if r := refusals[agent]; sb.agents.ByID[agent].Node != nil && r.Reason != placement.UnfulfilledRole &&
			selected(sb.agents.ByID[agent].Node) {
			vol.standby.waiting = r.Host + ": " + r.Text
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
	r.Refusals = nil
	r.MaxRefusals = 0
	r.Exclude = func(agent string) string {
		if !slices.ContainsFunc(related, func(c protection.RelatedCopy) bool { return c.Agent == agent }) {
			return "it has no earlier copy"
		}
		return exclude(agent)
	}
	return b.Choose(&r)
}

func (vol *Volume) whyNoStandby() string {
	return "no node can take one (" + cmp.Or(vol.standby.waiting,
		"no other active node with room matches its pools and constraints") + ")"
}
