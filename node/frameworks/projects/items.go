package projects

import (
	"fmt"
	"maps"
	"slices"
)

// Other commands can select a version of a secret or config during a release, for example to rotate a password. Neither
// the release nor its undo may revert that.

// itemsName stands for the service in a step that only selects versions.
const itemsName = "the project's secrets and configs"

// wasSelectedByOthers reports whether another command has changed an item's current version since the deployment began.
func (p *Project) wasSelectedByOthers(c Cluster, item Item) bool {
	own, current := p.state.OwnVersions[item.Key()], c.at(item, 0).Version
	return own != nil && !slices.Contains(own, current) && current != p.state.BaselineItems[item.Key()].Version
}

// recordOwnVersions must precede a deployment. What another command has selected counts as good from then on.
func (p *Project) recordOwnVersions(c Cluster, steps []step) {
	maps.DeleteFunc(p.state.BaselineItems, func(_ string, item Item) bool { return p.wasSelectedByOthers(c, item) })
	own := map[string][]int{}
	for key, item := range p.state.BaselineItems {
		own[key] = []int{c.at(item, 0).Version}
	}
	for _, s := range steps {
		for _, item := range s.Items {
			versions := append(own[item.Key()], c.at(item, 0).Version, item.Version)
			own[item.Key()] = slices.Compact(slices.Sorted(slices.Values(versions)))
		}
	}
	p.state.OwnVersions = own
}

// recordBaselineItems must precede the selection of items.
func (p *Project) recordBaselineItems(c Cluster, items []Item) {
	for _, item := range items {
		if _, recorded := p.state.BaselineItems[item.Key()]; !recorded && !c.isCurrent(item) {
			p.state.BaselineItems[item.Key()] = c.at(item, 0)
		}
	}
}

// checkItems fails a step that would replace a version that another command has selected.
func (p *Project) checkItems(c Cluster, s *step) *Failure {
	for _, item := range s.Items {
		if !s.Final && !c.isCurrent(item) && p.wasSelectedByOthers(c, item) {
			return &Failure{Reason: fmt.Sprintf("another command has changed the %s %s during the release",
				item.Kind, item.Name)}
		}
	}
	return nil
}

// afterUndo returns the version of an item that an undo leaves current.
func (p *Project) afterUndo(c Cluster, item Item) Item {
	if earlier, recorded := p.state.BaselineItems[item.Key()]; recorded && !p.wasSelectedByOthers(c, item) {
		return earlier
	}
	return c.at(item, 0)
}

// withItemsAfterUndo returns a member in which the selected items have the versions that an undo leaves current.
func (p *Project) withItemsAfterUndo(c Cluster, m member, isSelected func(Item) bool) member {
	m.Items = slices.Clone(m.Items)
	for i, item := range m.Items {
		if next := p.afterUndo(c, item); isSelected(item) && next.Version != item.Version && next.Version != 0 {
			m.Items[i] = next
			m.App = withResolvedVersion(m.App, next)
		}
	}
	return m
}

// undoItems returns the step that restores the versions. A service would otherwise get the new ones when it restarts.
func (p *Project) undoItems(c Cluster) (_ step, remainders []Remainder) {
	s := step{Verb: useItems, Name: itemsName, Quiet: true}
	for _, key := range slices.Sorted(maps.Keys(p.state.BaselineItems)) {
		switch item := p.state.BaselineItems[key]; {
		case p.wasSelectedByOthers(c, item):
			remainders = append(remainders, Remainder{Name: item.Name, Reason: "another command has changed it"})
		case c.isStored(item):
			s.Items = append(s.Items, item)
		}
	}
	return s, remainders
}

// undistributedItems returns the versions that the release in progress has yet to give to their users outside it.
func (p *Project) undistributedItems(c Cluster) (items []Item) {
	op := p.state.Deployment
	for i := 0; op.isActive() && i < len(op.steps); i++ {
		if s := op.steps[i]; s.Verb == useItems && s.Final && op.Progress[i].State != done {
			items = append(items, s.Items...)
		}
	}
	return slices.DeleteFunc(items, func(item Item) bool { return !c.isCurrent(item) })
}
