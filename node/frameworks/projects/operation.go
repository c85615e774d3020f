package projects

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// OperationKind names the command that has started an operation.
type OperationKind string

// The kinds of operations. The first two are deployments, and the others are commands.
const (
	Up       OperationKind = "up"
	Rollback OperationKind = "rollback"
	Stop     OperationKind = "stop"
	Start    OperationKind = "start"
	Restart  OperationKind = "restart"
	Down     OperationKind = "down"
)

// State is the state of an operation, and of its release.
type State string

// The states. Only the first two are not final.
const (
	Running    State = "running"
	Undoing    State = "undoing"
	Succeeded  State = "succeeded"
	Undone     State = "undone"
	Failed     State = "failed" // and not undone
	Superseded State = "superseded"
)

// IsActive reports whether the state is not final.
func (s State) IsActive() bool { return s == Running || s == Undoing }

// Remainder is a change that an undo has not reversed.
type Remainder struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
	// Ran means that it is the run of a one-time job, so that nothing else differs from the last good release.
	Ran bool `json:"ran,omitempty"`
}

// operation is a list of steps with their progress.
type operation struct {
	ID      int           `json:"id"` // the revision at which it began
	Kind    OperationKind `json:"kind"`
	Caller  Caller        `json:"caller"`
	Release int           `json:"release,omitempty"` // 0 for a command, and for a deployment without changes
	MayUndo bool          `json:"mayUndo,omitempty"` // something was running before it
	EndsAll bool          `json:"endsAll,omitempty"` // it takes the whole project down
	// Passive marks an up that changes nothing, and must not conclude an unfinished release. It counts as a command.
	Passive bool `json:"passive,omitempty"`

	State State `json:"state"`
	// Outcome is the state that follows its steps. After a failure, those are the steps that clean up.
	Outcome State     `json:"outcome"`
	Began   time.Time `json:"began"`
	Ended   time.Time `json:"ended,omitzero"`

	Failure     *Failure    `json:"failure,omitempty"`
	Remainders  []Remainder `json:"remainders,omitempty"`
	NotDeployed []string    `json:"notDeployed,omitempty"` // names
	Warnings    []string    `json:"warnings,omitempty"`

	Progress []progress `json:"progress,omitempty"`
	steps    []step
	watches  []watch

	progressed time.Time // when this leader last saw a new status
}

// isActive may be called on nil.
func (op *operation) isActive() bool { return op != nil && op.State.IsActive() }

func (op *operation) isDeployment() bool {
	return (op.Kind == Up || op.Kind == Rollback) && !op.Passive
}

func (op *operation) isCleaningUp() bool { return op.Outcome != Succeeded }

// hasUnappliedChanges reports whether a step has yet to change something. If match is not nil, it selects the steps.
func (op *operation) hasUnappliedChanges(match func(*step) bool) bool {
	for i := range op.steps {
		s, state := &op.steps[i], op.Progress[i].State
		isOutstanding := state == waiting || state == applying
		if isOutstanding && (s.changesDefinition() || s.Verb == run) && (match == nil || match(s)) {
			return true
		}
	}
	return false
}

// maxWarnings limits the warnings of an operation, which are stored with each step.
const maxWarnings = 20

func (op *operation) warn(texts ...string) {
	for _, text := range texts {
		if len(op.Warnings) < maxWarnings && !slices.Contains(op.Warnings, text) {
			op.Warnings = append(op.Warnings, text)
		}
	}
}

// begin makes op the project's deployment or command.
func (p *Project) begin(now time.Time, op *operation, steps []step) {
	p.state.Revision++
	op.ID = p.state.Revision
	op.State = Running
	op.Outcome = Succeeded
	op.Began = now
	if op.isDeployment() {
		p.state.Deployment = op
	} else {
		p.state.Command = op
	}
	p.setSteps(op, steps)
}

func (p *Project) setSteps(op *operation, steps []step) {
	op.steps = steps
	op.Progress = make([]progress, len(steps))
	op.watches = make([]watch, len(steps))
	key := commandStepsKey
	if op.isDeployment() {
		key = deploymentStepsKey
	}
	p.write(key, append([]step{}, steps...))
	p.stateChanged = true
}

// setState also sets the state of the operation's release.
func (p *Project) setState(op *operation, state State) {
	op.State = state
	p.stateChanged = true
	if r := p.findRelease(op.Release); r != nil {
		r.State = state
		r.Failure = op.Failure
		p.write(releaseKey(r.Number), r)
	}
}

func (p *Project) end(now time.Time, op *operation, state State) {
	op.Ended = now
	p.setState(op, state)
}

// Advance takes the operations as far as the state of the cluster allows, and returns the work that is due. That state
// must include the effects of all earlier work.
func (p *Project) Advance(now time.Time, c Cluster) (work []Work) {
	p.recordServed(c)
	for _, op := range []*operation{p.state.Command, p.state.Deployment} {
		if op.isActive() {
			work = append(work, p.advance(now, c, op)...)
		}
	}
	p.deleteIfUnused(now)
	return work
}

func (p *Project) advance(now time.Time, c Cluster, op *operation) []Work {
	op.progressed = cmp.Or(op.progressed, now)
	openStage := math.MaxInt // the first stage that has not settled
	for i := range op.steps {
		s := &op.steps[i]
		if failure := p.advanceStep(now, c, op, i, s.Stage <= openStage); failure != nil {
			failure.Name = s.Name
			if !p.continueWithout(c, op, i, failure) {
				p.abort(c, op, failure, s.OnFailure != Pause)
				return p.advance(now, c, op)
			}
		}
		if op.watches[i].recordStatus() {
			op.progressed = now
		}
		if !op.isSettled(i) {
			openStage = min(openStage, s.Stage)
		}
	}

	for i := range op.steps {
		if op.phaseOf(i) < ready {
			return op.dueWork(c)
		}
	}
	p.conclude(now, c, op)
	return nil
}

// phaseOf returns the phase of a step, as its dependents see it.
func (op *operation) phaseOf(i int) phase {
	switch op.Progress[i].State {
	case done, skipped:
		return ready
	case applied:
		return op.watches[i].phase
	}
	return pending
}

// isSettled reports whether the next stage need not wait for a step. Promotions and waves can take days.
func (op *operation) isSettled(i int) bool {
	return op.phaseOf(i) >= held || (op.watches[i].inWaves && op.phaseOf(i) >= healthy)
}

// awaitsPromotion reports whether a canary is held, or a service is updated in waves.
func (op *operation) awaitsPromotion() bool {
	return slices.ContainsFunc(op.watches, func(w watch) bool { return w.phase == held || w.inWaves })
}

// closedGate returns the index of a step that step i has to wait for, or -1.
func (op *operation) closedGate(i int) int {
	for _, g := range op.steps[i].Gates {
		if op.phaseOf(g.Step) < g.Phase {
			return g.Step
		}
	}
	return -1
}

// describeWait returns the status of step i while it waits for another, unless both have the same service or job.
func (op *operation) describeWait(i, blocker int) string {
	if op.steps[blocker].ID == op.steps[i].ID {
		return ""
	}
	return "waiting for " + op.steps[blocker].Name
}

// advanceStep moves a step through as many states as it can.
func (p *Project) advanceStep(now time.Time, c Cluster, op *operation, i int, isStageOpen bool) *Failure {
	s := &op.steps[i]
	at := &op.Progress[i]
	w := &op.watches[i]
	if at.State == done || at.State == skipped {
		return nil
	}
	if op.isDeployment() && s.changesDefinition() && p.wasChangedByOthers(c, s.ID) {
		return &Failure{Reason: "another command has changed it during the release"}
	}

	if at.State == waiting {
		if blocker := op.closedGate(i); blocker >= 0 || !isStageOpen {
			if blocker >= 0 && op.steps[blocker].ID == s.ID && s.Verb == run { // its own definition is being stored
				w.status = ""
			} else if blocker >= 0 && (s.Definition != nil || s.Verb == run) {
				w.status = op.describeWait(i, blocker)
			}
			return nil
		}
		if failure := p.checkItems(c, s); failure != nil {
			return failure
		}
		p.beginStep(c, op, i)
	}
	if w.rejection != "" {
		return &Failure{Reason: w.rejection}
	}
	if at.State == applying {
		if reason := p.findLateDowngrade(c, s); reason != "" {
			return &Failure{Reason: reason}
		}
		if len(s.actions(c, at.Mark)) > 0 {
			return nil
		}
		p.setStepState(op, i, applied)
	}

	p.recordFingerprint(c, op, s.ID)
	isDone, failure := op.observe(now, c, i)
	if isDone {
		p.setStepState(op, i, done)
	}
	return failure
}

// recordFingerprint notes the result of the steps that have changed a service.
func (p *Project) recordFingerprint(c Cluster, op *operation, id string) {
	if fingerprint, isTracked := p.state.Fingerprints[id]; !isTracked || fingerprint != changing {
		return
	}
	for i := range op.steps {
		if op.steps[i].ID == id && op.Progress[i].State == applying {
			return
		}
	}
	p.state.Fingerprints[id] = c.fingerprint(id)
	p.stateChanged = true
}

func (p *Project) setStepState(op *operation, i int, state stepState) {
	op.Progress[i].State = state
	p.stateChanged = true
}

// beginStep records what a step is about to replace.
func (p *Project) beginStep(c Cluster, op *operation, i int) {
	s, sv := &op.steps[i], c.Services[op.steps[i].ID]
	op.Progress[i].Mark = s.mark(c)
	if sv != nil && sv.App.Instances > 0 {
		op.Progress[i].Config = sv.App.VersionInfo.LastConfigChange
	}
	op.watches[i].begin(s, sv)
	p.setStepState(op, i, applying)

	if !op.isDeployment() && s.Mode != forUpdate {
		p.applyToBaseline(s, sv)
		return
	}
	if s.changesDefinition() {
		p.recordBaseline(c, s.ID)
		if isService(s.ID) {
			p.state.Fingerprints[s.ID] = changing
		}
	}
	p.recordBaselineItems(c, s.Items)
}

// observe checks on a step that has been applied. A deployed service is never done, because it can still fail.
func (op *operation) observe(now time.Time, c Cluster, i int) (isDone bool, _ *Failure) {
	s := &op.steps[i]
	at := op.Progress[i]
	w := &op.watches[i]
	sv, j := c.Services[s.ID], c.Jobs[s.ID]
	w.since = cmp.Or(w.since, now)
	w.isSlow = elapsed(w.since, now) >= offerGrace
	switch s.Verb {
	case stop, remove:
		w.status = "stopping"
		return !c.Stopping[s.ID] && (sv == nil || len(sv.Tasks) == 0 || !sv.Changing), nil

	case deploy, start:
		if sv == nil {
			return false, &Failure{Reason: "another command has deleted it"}
		}
		failure := w.observeService(now, s, at, sv, func() bool { return op.mayStayUnhealthy(i) })
		if s.Verb == deploy {
			return false, failure
		}
		if failure != nil && s.Lenient && sv.Started >= sv.App.Instances {
			op.warn(s.Name + ": " + failure.Reason)
			return true, nil
		}
		if failure == nil && w.phase >= s.Until && sv.Started+len(sv.Exits) < sv.App.Instances && sv.App.IsGlobal() {
			op.warn(s.Name + ": not all containers have started yet: " + sv.Progress)
		}
		return failure == nil && w.phase >= s.Until, failure

	case dequeue: // a launch that is dropped is repeated, and would get the restored items
		isStarting := j != nil && slices.ContainsFunc(j.Active, func(r Run) bool { return !r.Running })
		return !isStarting || elapsed(w.since, now) >= capacityWait, nil

	case run:
		if s.Again { // start and restart do not wait for a job
			return true, nil
		}
		if j == nil {
			return false, &Failure{Reason: "another command has deleted it"}
		}
		failure := w.observeRun(now, at, j)
		return w.phase == ready, failure
	}
	return true, nil
}

// mayStayUnhealthy reports whether steps of the same stage have yet to begin, and none of them waits for step i. As in
// Docker, an unhealthy container must not keep them from starting. Its check may even need them.
func (op *operation) mayStayUnhealthy(i int) (found bool) {
	for other := range op.steps {
		if op.Progress[other].State != waiting || op.steps[other].Stage != op.steps[i].Stage {
			continue
		}
		if op.closedGate(other) == i {
			return false
		}
		found = true
	}
	return found
}

// dueWork returns the work of the steps that are being applied, and restarts services for new placement constraints.
func (op *operation) dueWork(c Cluster) (work []Work) {
	joint := Work{Caller: op.Caller, op: op}
	var together []*step
	for i := range op.steps {
		s, at := &op.steps[i], op.Progress[i]
		switch sv := c.Services[s.ID]; {
		case at.State == applying && s.Together:
			joint.steps = append(joint.steps, i)
			joint.Actions = append(joint.Actions, s.itemActions(c)...)
			together = append(together, s)
		case at.State == applying, at.State == applied && s.Verb == dequeue && len(s.actions(c, at.Mark)) > 0:
			work = append(work, Work{Caller: op.Caller, Actions: s.actions(c, at.Mark), op: op, steps: []int{i}})
		case at.State == applied && s.Verb == deploy && sv.Misplaced && !op.watches[i].rolled:
			work = append(work, Work{Caller: op.Caller, Actions: []Action{RollService{s.ID}}, op: op, steps: []int{i}})
		}
	}
	if len(joint.steps) == 0 {
		return work
	}

	// New services come first, so that every name resolves before any container starts.
	joint.Actions = append(joint.Actions, putTogether(c, together)...)
	return append([]Work{joint}, work...)
}

// Finish records that all actions of w have succeeded, with the warnings of their responses.
func (p *Project) Finish(w Work, warnings []string) {
	w.op.warn(warnings...)
	for _, i := range w.steps {
		w.op.watches[i].rolled = w.op.Progress[i].State == applied
		p.setStepState(w.op, i, applied)
	}
}

// Reject records that an action of w cannot succeed. The caller must execute no further work before the next Advance.
func (p *Project) Reject(w Work, reason string) {
	for _, i := range w.steps {
		w.op.watches[i].rejection = reason
	}
}
