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
	l.addRemovals(r.c, last, true)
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
		if m := r.targets[id]; hasServed && m.App != nil && !served.matches(m.image()) {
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
		for _, volume := range writableVolumes(m.App) {
			writer := writers[volume]
			keepsImage := present.App != nil && present.image().matches(m.image())
			if writer == id || (writer != "" && !keepsImage) {
				reasons[id] = fmt.Sprintf("the image %s of %s has served from its volume, and may have converted the data",
					p.state.Served[writer].Name, r.c.name(writer))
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
	targets := maps.Clone(p.baseline)
	for _, id := range c.members(p.Name) {
		if _, recorded := targets[id]; !recorded {
			targets[id] = p.lastGoodState(c, id)
		}
	}

	r := p.newRestorePlan(c, targets)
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

	// A service that the release has not reached would otherwise get the new files with its next restart.
	files := step{Verb: useItems, Name: "the project's secrets and configs", Stage: l.nextStage(), Quiet: true}
	for _, key := range slices.Sorted(maps.Keys(p.state.BaselineItems)) {
		if item := p.state.BaselineItems[key]; c.isStored(item) {
			files.Items = append(files.Items, item)
		}
	}
	l.add(files)
	r.addSteps(l)
	return remainders
}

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
		id := slices.Min(slices.Collect(maps.Keys(reasons)))
		return nil, conflict("%s cannot return to %s: %s; restore a backup first, or use --force if the older image can "+
			"read that data", r.name(id), r.targets[id].App.Image(), reasons[id])
	}

	proposal := &Proposal{kind: Rollback, message: request.Message, rollbackTo: target.Number, manual: map[string]bool{}}
	proposal.Services.Stored = true
	for _, id := range slices.Sorted(maps.Keys(r.targets)) {
		m := r.targets[id]
		r.forced[id] = request.Force
		if m.App != nil {
			proposal.Services.add(&step{ID: id, change: change{Definition: m.definition(), Stored: true, Images: m.Images}})
		}
		if m.Job != nil {
			proposal.Jobs = append(proposal.Jobs, m.definition())
			proposal.manual[id] = m.Triggered
		}
		proposal.addItems(c, m.Items)
	}
	next, first, last, h := r.layout()
	proposal.addOthers(c, h, next, slices.Concat(first, last))

	proposal.plan = func(map[string]bool) (l stepList) {
		r.addSteps(&l)
		l.addRestartOfOthers(proposal.Items)
		return l
	}
	return proposal, checkItemsStored(c, proposal.plan(nil))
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
	}
	return nil, nil, conflict("the project %s has no earlier release to return to: see `muster compose history`", p.Name)
}

func (p *Project) release(number int) (*release, error) {
	if r := p.findRelease(number); r != nil {
		return r, nil
	}
	return nil, fmt.Errorf("release %d of %s %w: see `muster compose history`", number, p.Name, definition.ErrUnknown)
}
