package projects

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/offers/extension/composelabel"
)

// restorePlan builds the steps that return services and jobs to an earlier state. It serves undos and rollbacks.
type restorePlan struct {
	c       Cluster
	targets map[string]member // by ID; only those that differ from the cluster
	others  []string          // the project's members
	forced  map[string]bool   // the IDs of the services that may be downgraded
}

// newRestorePlan omits the targets that the cluster matches, and one-time jobs. A retired target counts as absent.
func (p *Project) newRestorePlan(c Cluster, targets map[string]member) *restorePlan {
	r := &restorePlan{c: c, targets: map[string]member{}, others: c.members(p.Name), forced: map[string]bool{}}
	for id, target := range targets {
		if isRetired(target.labels()) {
			target = member{}
		}
		present := p.snapshot(c, id)
		if isRetired(present.labels()) {
			present = member{}
		}
		isOneTime := p.isOneTime(c, id) && !target.Triggered
		isForeign := c.has(id) && c.labels(id)[composelabel.Project] != p.Name
		if !isOneTime && !isForeign && !present.matches(target) {
			r.targets[id] = target
		}
	}
	return r
}

func (r *restorePlan) name(id string) string {
	return cmp.Or(r.targets[id].labels()[composelabel.Service], r.c.name(id))
}

// layout returns the new definitions of services by ID, the removals as splitRemovals does, and the routes that move.
func (r *restorePlan) layout() (next map[string]json.RawMessage, first, last []string, h handover) {
	next = map[string]json.RawMessage{}
	var removed []string
	var restored []unit
	for id, m := range r.targets {
		if m.App != nil {
			next[id] = m.definition()
		}
		if m.exists() {
			restored = append(restored, unit{name: r.name(id)})
		} else {
			removed = append(removed, id)
		}
	}
	first, last = splitRemovals(r.c, removed, restored)
	return next, first, last, planHandover(r.c, next, without(r.others, first))
}

// addSteps adds the steps to a list. The services follow their dependencies, but wait for no job.
func (r *restorePlan) addSteps(l *stepList) {
	next, first, last, h := r.layout()
	l.addRemovals(r.c, first, true)

	stage, deployed := l.nextStage(), map[string]int{}
	labels := func(id string) map[string]string { return r.targets[id].labels() }
	for _, group := range slices.Backward(DependentsFirst(slices.Sorted(maps.Keys(next)), labels)) {
		for _, id := range group {
			m := r.targets[id]
			s := step{Verb: deploy, ID: id, Name: r.name(id), Stage: stage, Items: m.Items}
			s.change = change{Definition: next[id], Stored: true, Images: m.Images, Source: m.App.Version}
			s.Guarded = !r.forced[id]
			if h.interim[id] != nil {
				s.Definition = h.interim[id]
			}
			for _, other := range dependsOn(m.App.Labels) {
				if at, isRestored := deployed[other]; isRestored {
					s.Gates = append(s.Gates, gate{Step: at, Phase: healthy})
				}
			}
			deployed[id] = l.add(s)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(r.targets)) {
		if m := r.targets[id]; m.Job != nil {
			restored := change{Definition: m.definition(), Source: m.Job.Labels[composelabel.Digest]}
			l.add(step{Verb: define, ID: id, Name: r.name(id), Stage: stage, Items: m.Items, change: restored})
		}
	}

	l.addHandover(r.c, h, deployed, true)
	l.addFinalRemovals(r.c, last)
}

// writableVolumes returns names for the volumes that a service can write to. Equal names are the same volume.
func writableVolumes(a *definition.App) (names []string) {
	if a.Container == nil {
		return nil
	}
	for _, v := range a.Container.Volumes {
		switch {
		case v.Mode == "RO" || v.Secret != "" || v.Config != "":
			continue
		case v.GroupVolume != "":
			names = append(names, "group:"+v.GroupVolume)
		case strings.HasPrefix(v.HostPath, "/"):
			names = append(names, "host:"+v.HostPath)
		case v.Persistent != nil || v.External != nil:
			names = append(names, "own:"+a.ID)
		}
	}
	return names
}

// findDowngrades returns, by ID, why a service would get another image on a volume that the present one has served
// from. That one may have converted the data.
func (p *Project) findDowngrades(r *restorePlan) map[string]string {
	writers := map[string]string{} // the ID of a service that has served with another image, by volume
	for _, id := range slices.Sorted(maps.Keys(r.targets)) {
		served, hasServed := p.state.Served[id]
		if m := r.targets[id]; hasServed && (m.App == nil || !served.matches(m.image())) {
			for _, volume := range writableVolumes(r.c.Services[id].App) {
				writers[volume] = id
			}
		}
	}

	reasons := map[string]string{}
	for id, m := range r.targets {
		if m.App == nil {
			continue
		}
		present := p.snapshot(r.c, id)
		keepsImage := present.App != nil && present.image().matches(m.image())
		isRevived := present.App == nil || isRetired(present.labels())
		for _, volume := range writableVolumes(m.App) {
			writer, served := writers[volume], p.state.Served[writers[volume]]
			reason := fmt.Sprintf("the image %s of %s has served from its volume, and may have converted the data",
				served.Name, r.c.name(writer))
			switch {
			case writer == "":
			case r.targets[writer].App != nil && (writer == id || !keepsImage):
				reasons[id] = reason
			case r.targets[writer].App == nil && isRevived && !served.matches(m.image()): // it has been renamed
				reasons[id] = reason
				reasons[writer] = reason
			}
		}
	}
	return reasons
}

// findLateDowngrade returns why a step must not be applied, or "". The image that it replaces may have begun to serve
// since the step was planned.
func (p *Project) findLateDowngrade(c Cluster, s *step) string {
	served, hasServed := p.state.Served[s.ID]
	if !s.Guarded || !hasServed || !served.matches(p.snapshot(c, s.ID).image()) {
		return ""
	}
	target := member{App: &definition.App{}, Images: s.Images}
	if json.Unmarshal(s.Definition, target.App) != nil {
		return "" // the scheduler rejects it
	}
	return p.findDowngrades(&restorePlan{c: c, targets: map[string]member{s.ID: target}})[s.ID]
}

// planUndo adds the steps that restore the baseline to a list, and returns what they leave changed.
func (p *Project) planUndo(c Cluster, op *operation, l *stepList) (remainders []Remainder) {
	r := p.newRestorePlan(c, p.undoTargets(c))
	reasons := p.findDowngrades(r)
	for _, s := range op.steps {
		if s.OnFailure == RollBack {
			delete(reasons, s.ID)
			r.forced[s.ID] = true
		}
		if s.Irreversible != "" {
			reasons[s.ID] = s.Irreversible
		}
	}

	for _, id := range slices.Sorted(maps.Keys(r.targets)) {
		for _, item := range r.targets[id].Items {
			if !c.isStored(item) {
				reasons[id] = fmt.Sprintf("version %d of the %s %s has been deleted", item.Version, item.Kind, item.Name)
			}
		}
		if p.wasChangedByOthers(c, id) {
			reasons[id] = "another command has changed it"
		}
		if reasons[id] != "" {
			remainders = append(remainders, Remainder{Name: r.name(id), Reason: reasons[id]})
			delete(r.targets, id)
		}
	}

	items, kept := p.undoItems(c)
	items.Stage = l.nextStage()
	l.add(items)
	r.addSteps(l)
	return append(remainders, kept...)
}

// undoTargets returns the states to which an undo returns, by ID.
func (p *Project) undoTargets(c Cluster) map[string]member {
	targets := map[string]member{}
	for _, id := range c.members(p.Name) {
		targets[id] = p.lastGoodState(c, id)
	}
	for id, m := range p.baseline {
		targets[id] = p.withItemsAfterUndo(c, m, func(Item) bool { return true })
	}
	return targets
}
