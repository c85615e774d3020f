package projects

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"muster/node/frameworks/definition"
)

// RollbackRequest selects the release to return to.
type RollbackRequest struct {
	Release int    `json:"release,omitempty"` // 0 for the last one that has succeeded and differs from the cluster
	Message string `json:"message,omitempty"`
	Force   bool   `json:"force,omitempty"` // also start older images on volumes that newer ones have served from
}

// PrepareRollback returns the proposal that restores an earlier release.
func (p *Project) PrepareRollback(c Cluster, request RollbackRequest) (*Proposal, error) {
	if err := checkText("/message", request.Message); err != nil {
		return nil, err
	}
	target, r, err := p.selectRollback(c, request.Release)
	if err != nil {
		return nil, err
	}
	p.recordServed(c)
	if reasons := p.findDowngrades(r); len(reasons) > 0 && !request.Force {
		maps.DeleteFunc(reasons, func(id, _ string) bool { return r.targets[id].App == nil })
		id := slices.Min(slices.Collect(maps.Keys(reasons)))
		return nil, conflict("%s cannot return to %s: %s; restore a backup first, or use --force if the older image "+
			"can read that data", r.name(id), r.targets[id].App.Image(), reasons[id])
	}
	if err := p.checkReversible(target, r); err != nil {
		return nil, err
	}

	proposal := &Proposal{kind: Rollback, message: request.Message, rollbackTo: target.Number, manual: map[string]bool{}}
	proposal.Services.Stored = true
	for _, id := range slices.Sorted(maps.Keys(r.targets)) {
		m := r.targets[id]
		r.forced[id] = request.Force
		if m.App != nil {
			restored := change{Definition: m.definition(), Stored: true, Images: m.Images}
			proposal.Services.add(&step{ID: id, change: restored})
		}
		if m.Job != nil {
			proposal.Jobs = append(proposal.Jobs, m.definition())
			proposal.manual[id] = m.Triggered
		}
		proposal.addItems(c, m.Items)
	}
	others := slices.DeleteFunc(r.otherItems(target.Members), c.isCurrent)
	proposal.addItems(c, others)
	next, first, last, h := r.layout()
	proposal.addOthers(c, h, next, slices.Concat(first, last))

	proposal.plan = func(map[string]bool) (l stepList) {
		if len(others) > 0 {
			l.add(step{Verb: useItems, Name: itemsName, Items: others, Quiet: true})
		}
		r.addSteps(&l)
		l.addRestartOfOthers(proposal.Items)
		return l
	}
	return proposal, checkItemsStored(c, proposal.plan(nil))
}

// checkReversible rejects a rollback that would restore a service to a definition that can no longer run.
func (p *Project) checkReversible(target *release, r *restorePlan) error {
	for _, later := range p.releases {
		for _, id := range slices.Sorted(maps.Keys(later.Irreversible)) {
			if later.Number > target.Number && r.targets[id].App != nil {
				return conflict("%s cannot return to a release before %d, because %s: deploy the earlier file with "+
					"`muster compose up`", r.name(id), later.Number, later.Irreversible[id])
			}
		}
	}
	return nil
}

// otherItems returns the items of a release's services that no target uses. A later release may have made other
// versions current without reaching those services, which would get them with their next restart.
func (r *restorePlan) otherItems(members map[string]member) []Item {
	newest := map[string]Item{}
	for _, m := range members {
		for _, item := range m.Items {
			if m.App != nil && r.c.isStored(item) && item.Version > newest[item.Key()].Version {
				newest[item.Key()] = item
			}
		}
	}
	for _, m := range r.targets {
		for _, item := range m.Items {
			delete(newest, item.Key())
		}
	}
	return slices.SortedFunc(maps.Values(newest), func(a, b Item) int { return cmp.Compare(a.Key(), b.Key()) })
}

func (p *Project) selectRollback(c Cluster, number int) (*release, *restorePlan, error) {
	planFor := func(r *release) *restorePlan {
		targets := maps.Clone(orEmpty(r.Members))
		for _, id := range c.members(p.Name) {
			targets[id] = r.Members[id]
		}
		return p.newRestorePlan(c, targets)
	}

	if number != 0 {
		r, err := p.release(number)
		if err != nil {
			return nil, nil, err
		}
		if r.State != Succeeded {
			return nil, nil, conflict("release %d of %s has not succeeded: choose another from `muster compose history`",
				number, p.Name)
		}
		return r, planFor(r), nil
	}

	// Scaling by hand is no reason to return to the latest release. A later failure is.
	before := p.nextReleaseNumber()
	if latest := p.latestRelease(); latest != nil && latest.State == Succeeded {
		before = latest.Number
	}
	for r := p.lastSuccess(before); r != nil; r = p.lastSuccess(r.Number) {
		if plan := planFor(r); len(plan.targets) > 0 {
			return r, plan, nil
		}
		if before == p.nextReleaseNumber() {
			return nil, nil, conflict("the project %s is at release %d already: to go further back, name a release "+
				"from `muster compose history`", p.Name, r.Number)
		}
	}
	return nil, nil, conflict("the project %s has no earlier release to return to: see `muster compose history`",
		p.Name)
}

func (p *Project) release(number int) (*release, error) {
	if r := p.findRelease(number); r != nil {
		return r, nil
	}
	return nil, fmt.Errorf("release %d of %s %w: see `muster compose history`", number, p.Name, definition.ErrUnknown)
}
