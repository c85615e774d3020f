package projects

import (
	"encoding/json"
	"slices"

	"muster/node/frameworks/definition"
	"muster/offers/extension/composelabel"
)

// Prepare validates a submission, and returns its proposal. It changes nothing.
func (p *Project) Prepare(c Cluster, sub Submission) (*Proposal, error) {
	units, err := p.validate(c, sub)
	if err != nil {
		return nil, err
	}

	plan := &upPlan{c: c, sub: sub, units: units}
	plan.first, plan.last = splitRemovals(c, sub.Remove, units)
	next := map[string]json.RawMessage{}
	proposal := &Proposal{kind: Up, message: sub.Message, manual: map[string]bool{}, plan: plan.steps}
	for _, u := range units {
		if u.Kind == ServiceKind {
			next[u.id] = u.Definition
			proposal.Services.Definitions = append(proposal.Services.Definitions, u.Definition)
		} else {
			proposal.manual[u.id] = u.Kind == Triggered
			if s := plan.defineStep(u); s.Definition != nil {
				proposal.Jobs = append(proposal.Jobs, s.Definition)
			}
		}
		proposal.addItems(c, u.items)
	}

	plan.handover = planHandover(c, next, without(c.members(p.Name), plan.first))
	proposal.addOthers(c, plan.handover, next, slices.Concat(plan.first, plan.last))
	plan.items = proposal.Items
	proposal.keepsOthers = sub.KeepOthers
	return proposal, nil
}

func without(ids, omitted []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(omitted, id) })
}

// splitRemovals returns the services and jobs that must be gone before any other starts, and those that can keep
// running until the release has succeeded. A successor may need the volumes, the node's ports or the name.
func splitRemovals(c Cluster, ids []string, successors []unit) (first, last []string) {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		sv := c.Services[id]
		usesHostNetwork := sv != nil && sv.App.NetworkMode() == definition.HostNetwork
		isReplaced := slices.ContainsFunc(successors, func(u unit) bool { return u.name == c.name(id) })
		switch {
		case !c.has(id) || isRetired(c.labels(id)):
			continue
		case c.hasData(id) || usesHostNetwork || isReplaced:
			first = append(first, id)
		default:
			last = append(last, id)
		}
	}
	return first, last
}

// upPlan builds the steps of a submission.
type upPlan struct {
	c           Cluster
	sub         Submission
	units       []unit
	first, last []string // see splitRemovals
	handover    handover
	items       []Item // those that are not current

	list   stepList
	byName map[string]int // the last step of each unit
}

// steps returns the steps, given the IDs of the services whose definitions change.
func (u *upPlan) steps(redefined map[string]bool) stepList {
	u.list = nil
	u.byName = map[string]int{}
	u.list.addRemovals(u.c, u.first, true)

	stage := u.list.nextStage()
	deployed := map[string]int{}
	for _, unit := range u.units {
		if unit.Kind == ServiceKind {
			u.addService(unit, stage, redefined[unit.id])
			deployed[unit.id] = u.byName[unit.name]
		} else {
			u.addJob(unit, stage)
		}
	}
	if len(u.sub.Await) > 0 {
		u.list.add(step{Verb: await, Stage: stage, Gates: u.gates(u.sub.Await), Quiet: true})
	}

	u.list.addHandover(u.c, u.handover, deployed, false)
	u.list.addFinalRemovals(u.c, u.last)
	if !u.sub.KeepOthers {
		u.list.addRestartOfOthers(u.items)
	}
	return u.list
}

func (u *upPlan) gates(needs []Need) (gates []gate) {
	for _, need := range needs {
		g := gate{Step: u.byName[need.Name], Phase: started, Optional: need.Optional}
		if need.Condition != ServiceStarted {
			g.Phase = ready
			if u.list[g.Step].Verb == deploy {
				g.Phase = healthy
			}
		}
		gates = append(gates, g)
	}
	return gates
}

func (u *upPlan) addService(unit unit, stage int, isRedefined bool) {
	s := step{Verb: deploy, ID: unit.id, Name: unit.name, Stage: stage, Gates: u.gates(unit.Needs), Items: unit.items}
	s.change = change{Definition: unit.Definition, Pull: unit.Pull, Source: unit.source()}
	s.policy = policy{
		HealthyWithin: definition.Duration(unit.HealthyWithin), OnFailure: unit.OnFailure, Irreversible: unit.Irreversible,
	}
	if interim := u.handover.interim[unit.id]; interim != nil {
		s.Definition = interim
	}

	sv := u.c.Services[unit.id]
	switch {
	case sv == nil && len(s.Gates) == 0:
		s.Together = true

	case sv == nil: // servers such as nginx resolve a name only once, when they start
		idle := change{Definition: withoutInstances(s.Definition), Together: true, Source: s.Source}
		u.list.add(step{Verb: declare, ID: s.ID, Name: s.Name, Stage: stage, change: idle, Quiet: true})

	case (unit.Recreate || unit.Restart) && !isRetired(sv.App.Labels):
		first := step{Verb: stop, ID: s.ID, Name: s.Name, Stage: stage, Gates: s.Gates, Mode: forUpdate, Quiet: true}
		if unit.Recreate {
			first.Mode = retire
		}
		first.Timeout = u.sub.StopTimeout
		s.Gates = append(slices.Clip(s.Gates), gate{Step: u.list.add(first), Phase: ready})

	case !isRedefined:
		s.Definition = nil
	}
	u.byName[unit.name] = u.list.add(s)
}

func withoutInstances(text json.RawMessage) json.RawMessage {
	fields := decodeObject(text)
	fields["instances"] = 0
	delete(fields, "mode")
	delete(fields, "autoscale")
	if strategy, isObject := fields["upgradeStrategy"].(map[string]any); isObject {
		delete(strategy, "rollout")
	}
	return encode(fields)
}

// defineStep returns the step that defines a job, without its place among the others.
func (u *upPlan) defineStep(unit unit) step {
	s := step{Verb: define, ID: unit.id, Name: unit.name, Items: unit.items, Quiet: unit.Kind == OneTime}
	s.OnFailure = unit.OnFailure
	j := u.c.Jobs[unit.id]
	if j != nil && unit.Keep {
		return s
	}

	stamped, digest := unit.stampJob(u.c)
	isNew := j == nil || j.Labels[composelabel.Digest] != digest || unit.Recreate
	differs := func(label string) bool { return j.Labels[label] != unit.labels[label] }
	if isNew || slices.ContainsFunc(undigestedLabels, differs) {
		s.change = change{Definition: stamped, Source: unit.source()}
		s.Again = isNew && unit.Kind == OneTime
	}
	return s
}

// addJob defines and runs a job in separate steps, so that a new leader never deletes a run and repeats it.
func (u *upPlan) addJob(unit unit, stage int) {
	s := u.defineStep(unit)
	s.Stage = stage
	s.Gates = u.gates(unit.Needs)
	u.byName[unit.name] = u.list.add(s)
	if unit.Kind == OneTime {
		gates := append(slices.Clip(s.Gates), gate{Step: u.byName[unit.name], Phase: ready})
		once := step{Verb: run, ID: s.ID, Name: s.Name, Stage: stage, Gates: gates, policy: s.policy}
		u.byName[unit.name] = u.list.add(once)
	}
}

// addRestartOfOthers gives new versions of items to their users outside the release, once it can no longer fail.
func (l *stepList) addRestartOfOthers(items []Item) {
	if len(items) > 0 {
		l.add(step{
			Verb: useItems, Name: itemsName, Stage: l.nextStage(), Gates: l.gatesOnAllServices(), Items: items,
			Again: true, Quiet: true, Final: true,
		})
	}
}
