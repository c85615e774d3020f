package projects

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/offers/extension/composelabel"
)

// continueWithout skips a failed step and returns true, if the operation does not depend on its success.
func (p *Project) continueWithout(c Cluster, op *operation, i int, failure *Failure) bool {
	s := &op.steps[i]
	isRequired, isOptional, isAwaited := op.dependentsOf(i)
	wasApplied := op.Progress[i].State == applied && !p.wasChangedByOthers(c, s.ID)
	switch {
	case op.isCleaningUp() && !wasApplied:
		op.Remainders = append(op.Remainders, Remainder{Name: s.Name, Reason: failure.Reason})
	case op.isCleaningUp():
		op.warn(fmt.Sprintf("%s is restored, but not ready: %s", s.Name, failure.Reason))
	case !wasApplied:
		return false
	case isOptional && !isRequired:
		op.warn(failure.String())
	case s.Definition == nil && op.watches[i].wasReady && !isAwaited && op.awaitsPromotion():
		op.warn(failure.String()) // in the course of days, an unchanged service can fail for reasons of its own
	case s.Excused && !isAwaited:
		if op.Failure == nil {
			op.Failure = failure
		}
	default:
		return false
	}
	p.setStepState(op, i, skipped)
	return true
}

// dependentsOf reports whether other steps have required or optional gates on a step, and whether a required one is
// still closed.
func (op *operation) dependentsOf(i int) (isRequired, isOptional, isAwaited bool) {
	for other, s := range op.steps {
		for _, g := range s.Gates {
			if g.Step != i || s.Final {
				continue
			}
			isOptional = isOptional || g.Optional
			isRequired = isRequired || !g.Optional
			isClosed := op.Progress[other].State == waiting && op.phaseOf(i) < g.Phase
			isAwaited = isAwaited || (!g.Optional && isClosed)
		}
	}
	return isRequired, isOptional, isAwaited
}

// abort replaces the steps of an operation with those that clean up after its failure. If undo is set and the project
// was running before, they restore the baseline.
func (p *Project) abort(c Cluster, op *operation, failure *Failure, undo bool) {
	op.Failure = failure
	op.Outcome = Failed
	if r := p.findRelease(op.Release); r != nil {
		r.Members = p.snapshotAll(c)
	}

	var cleanup stepList
	for i, s := range op.steps {
		if s.Verb == run && op.Progress[i].State != waiting && !s.Again {
			cleanup.add(step{Verb: dequeue, ID: s.ID, Name: s.Name, Quiet: true})
		}
	}
	op.NotDeployed = op.outstandingNames()

	state := Running
	if undo && op.MayUndo && op.Release != 0 {
		op.Remainders = append(op.remaindersOfSteps(c), p.planUndo(c, op, &cleanup)...)
		op.NotDeployed = nil
		op.Outcome = Undone
		state = Undoing
	}
	p.setSteps(op, cleanup)
	p.setState(op, state)
}

// outstandingNames returns the names of the services and jobs that an operation has yet to change.
func (op *operation) outstandingNames() (names []string) {
	for i, s := range op.steps {
		state := op.Progress[i].State
		if (state == waiting || state == applying) && s.changesDefinition() && !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

// remaindersOfSteps returns the effects of an operation that are not definitions.
func (op *operation) remaindersOfSteps(c Cluster) (all []Remainder) {
	for i, s := range op.steps {
		at, j := op.Progress[i], c.Jobs[s.ID]
		if s.Irreversible != "" && at.State == waiting && isRetired(c.labels(s.ID)) {
			all = append(all, Remainder{Name: s.Name, Reason: "it stays stopped, because " + s.Irreversible})
		}
		if s.Verb != run || at.State == waiting || j == nil {
			continue
		}
		switch {
		case len(j.Active) > 0 && j.Active[0].Task != "":
			all = append(all, Remainder{Name: s.Name, Reason: "it is still running, and is not interrupted", Ran: true})
		case j.lastRunID() != at.Mark && j.Last != nil && j.Last.Task != "":
			all = append(all, Remainder{Name: s.Name, Reason: "it has run, and its effects remain", Ran: true})
		}
	}
	return all
}

// addEarlierRemainders is called at the end of an undo. That returns to what was running before, which is not the last
// good release if an earlier one has left changes.
func (p *Project) addEarlierRemainders(c Cluster, op *operation) {
	good := p.lastSuccess(op.Release)
	if op.Outcome != Undone || good == nil || good.Number == op.Release-1 {
		return
	}

	present := p.snapshotAll(c)
	ids := slices.AppendSeq(slices.Collect(maps.Keys(present)), maps.Keys(good.Members))
	slices.Sort(ids)
	for _, id := range ids {
		m, target := present[id], good.Members[id]
		name := cmp.Or(c.name(id), target.labels()[composelabel.Service])
		if m.App != nil && target.App != nil {
			m.App = m.App.WithCount(target.App.Instances) // an undo keeps a manual scaling
		}
		isListed := slices.ContainsFunc(op.Remainders, func(r Remainder) bool { return r.Name == name })
		if isService(id) && !isListed && !m.matches(target) {
			reason := fmt.Sprintf("it already differed from release %d", good.Number)
			op.Remainders = append(op.Remainders, Remainder{Name: name, Reason: reason})
		}
	}
}

// conclude ends an operation whose steps have finished.
func (p *Project) conclude(now time.Time, c Cluster, op *operation) {
	p.addEarlierRemainders(c, op)
	if op.isDeployment() && op.Outcome != Failed {
		p.clearBaseline()
	}
	if r := p.findRelease(op.Release); r != nil && op.Outcome == Succeeded {
		r.Members = p.snapshotAll(c)
	}
	if op.EndsAll && op.Outcome == Succeeded {
		p.deleteHistory()
	}
	p.end(now, op, op.Outcome)
}

// Cancel stops the release in progress, and undoes it with the caller's permissions. It returns the operation's ID.
func (p *Project) Cancel(c Cluster, caller Caller) (int, error) {
	op := p.state.Deployment
	switch {
	case !op.isActive():
		return 0, conflict("the project %s has no release in progress: `muster compose -p %[1]s rollback` restores an "+
			"earlier one", p.Name)
	case op.isCleaningUp():
		return op.ID, nil
	}
	p.recordServed(c)
	op.Caller = caller
	p.abort(c, op, &Failure{Reason: "canceled" + caller.by()}, true)
	return op.ID, nil
}

// by returns a phrase that names the caller, with a leading space, or "".
func (c Caller) by() string {
	if c.Principal == "" {
		return ""
	}
	return " by " + c.Principal
}
