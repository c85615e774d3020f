package projects

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// stallTime is how long a release may make no progress before that is a problem.
const stallTime = 10 * time.Minute

// Status describes a project. It has no definitions.
type Status struct {
	Name     string    `json:"name"`
	Revision int       `json:"revision"`
	Current  int       `json:"current,omitempty"` // the last release that has succeeded
	Releases []Release `json:"releases"`          // newest first

	Deployment *OperationStatus `json:"deployment,omitempty"` // the last up or rollback
	Command    *OperationStatus `json:"command,omitempty"`    // the last stop, start, restart or down

	// Problem tells why the project is not wholly at one release, if no progress is going to change that.
	Problem string `json:"problem,omitempty"`
	// AwaitsUpdate means that services have been stopped for a release that has not been submitted yet.
	AwaitsUpdate bool `json:"awaitsUpdate,omitempty"`
}

// OperationStatus describes an operation.
type OperationStatus struct {
	ID      int           `json:"id"`
	Kind    OperationKind `json:"kind"`
	Author  string        `json:"author,omitempty"`
	Release int           `json:"release,omitempty"`
	State   State         `json:"state"`
	Began   time.Time     `json:"began"`
	Ended   time.Time     `json:"ended,omitzero"`
	Steps   []StepStatus  `json:"steps"` // while it is being undone, those of the undo

	// Started means that new containers run, and that those which replace others are stable or are updated in waves.
	Started bool `json:"started,omitempty"`
	// Held means that it waits only for a promotion, for the next wave, or for the services of a superseded release.
	Held bool `json:"held,omitempty"`
	// Stalled tells why its waves cannot continue.
	Stalled string `json:"stalled,omitempty"`

	// Failure is also set in an operation that succeeds, if a service that was failing before still fails.
	Failure     *Failure    `json:"failure,omitempty"`
	Remainders  []Remainder `json:"remainders,omitempty"`
	NotDeployed []string    `json:"notDeployed,omitempty"`
	Warnings    []string    `json:"warnings,omitempty"`
}

// StepStatus describes the progress of one service or job.
type StepStatus struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Status string `json:"status,omitempty"`
	Done   bool   `json:"done,omitempty"`
}

// Operation returns the deployment or the command with an ID, or nil if another has replaced it.
func (s *Status) Operation(id int) *OperationStatus {
	for _, op := range []*OperationStatus{s.Deployment, s.Command} {
		if op != nil && op.ID == id {
			return op
		}
	}
	return nil
}

// IsBusy reports whether an operation is in progress.
func (s *Status) IsBusy() bool {
	isActive := func(op *OperationStatus) bool { return op != nil && op.State.IsActive() }
	return isActive(s.Deployment) || isActive(s.Command)
}

// Status returns a description that later changes do not affect.
func (p *Project) Status(now time.Time) *Status {
	s := &Status{
		Name: p.Name, Revision: p.state.Revision, Releases: []Release{},
		Deployment: p.state.Deployment.status(), Command: p.state.Command.status(), Problem: p.findProblem(now),
	}
	for _, r := range slices.Backward(p.releases) {
		s.Releases = append(s.Releases, r.Release)
	}
	if r := p.lastSuccess(p.nextReleaseNumber()); r != nil {
		s.Current = r.Number
	}
	if op := p.state.Command; op != nil && op.ID == p.state.Revision {
		s.AwaitsUpdate = slices.ContainsFunc(op.steps, func(s step) bool { return s.Mode == forUpdate })
	}
	return s
}

// status returns nil for a nil operation.
func (op *operation) status() *OperationStatus {
	if op == nil {
		return nil
	}
	out := &OperationStatus{
		ID: op.ID, Kind: op.Kind, Author: op.Caller.Principal, Release: op.Release, State: op.State,
		Began: op.Began, Ended: op.Ended, Steps: []StepStatus{}, Failure: op.Failure,
		Remainders: slices.Clone(op.Remainders), NotDeployed: op.NotDeployed, Warnings: slices.Clone(op.Warnings),
	}
	if op.isActive() && !op.isCleaningUp() {
		out.Started = op.hasStarted()
		out.Held = op.isHeld()
		out.Stalled = op.describeStoppedWaves()
	}

	listed := map[string]int{} // a service whose routes move has two steps, and the later one takes over
	for i, s := range op.steps {
		row := StepStatus{ID: s.ID, Name: s.Name, Status: op.describeStep(i), Done: op.phaseOf(i) == ready}
		at, isListed := listed[s.ID]
		switch {
		case s.Quiet:
			continue
		case !isListed:
			listed[s.ID] = len(out.Steps)
			out.Steps = append(out.Steps, row)
		case op.Progress[i].State != waiting && row.Status != "":
			out.Steps[at] = row
		}
	}
	return out
}

func (op *operation) describeStep(i int) string {
	s, status := &op.steps[i], op.watches[i].status
	if op.Progress[i].State != done {
		if s.Verb == start || s.Verb == stop || s.Verb == remove { // they mention only a wait
			return op.watches[i].describeDelay(s)
		}
		return status
	}

	switch {
	case s.Verb == stop:
		return "stopped"
	case s.Verb == remove:
		return "removed"
	case s.Verb == start:
		return "started"
	case s.Verb == define && s.Definition == nil:
		return "unchanged"
	case s.Verb == define:
		return "defined"
	case status == "": // an earlier leader has seen the run end
		return "completed"
	}
	return status
}

// describeDelay returns the status of a step that has taken longer than usual, or else "".
func (w *watch) describeDelay(s *step) string {
	if !w.isSlow {
		return ""
	}
	if s.Verb == start {
		return w.status
	}
	return "waiting for the containers to stop"
}

// hasStarted returns OperationStatus.Started.
func (op *operation) hasStarted() bool {
	for i, s := range op.steps {
		w, at := &op.watches[i], op.Progress[i]
		isApplied := at.State != waiting && at.State != applying
		switch {
		case s.Inherited || s.Verb == useItems || op.isPostponed(i) || op.phaseOf(i) >= held:
			continue
		case isApplied && (s.Verb == run || w.inWaves):
			continue
		case s.Verb != deploy || w.isUpdate || op.phaseOf(i) < started:
			return false
		}
	}
	return true
}

// isPostponed reports whether a final step waits for a promotion, or for the next wave.
func (op *operation) isPostponed(i int) bool {
	blocker := op.closedGate(i)
	return op.steps[i].Final && op.Progress[i].State == waiting && blocker >= 0 && op.isSettled(blocker)
}

// isHeld returns OperationStatus.Held.
func (op *operation) isHeld() (found bool) {
	for i, s := range op.steps {
		switch reached := op.phaseOf(i); {
		case reached == ready || s.Verb == useItems || op.isPostponed(i):
			continue
		case reached == held || s.Inherited:
			found = true
		default:
			return false
		}
	}
	return found
}

func (op *operation) describeStoppedWaves() string {
	for i, w := range op.watches {
		if w.stall != "" && op.Progress[i].State == applied {
			return op.steps[i].Name + ": " + w.stall
		}
	}
	return ""
}

// findProblem returns Status.Problem.
func (p *Project) findProblem(now time.Time) string {
	op := p.state.Deployment
	if op == nil || op.Release == 0 {
		return ""
	}
	if op.isActive() {
		return op.describeStall(now)
	}

	var changed []string
	for _, r := range op.Remainders {
		if !r.Ran {
			changed = append(changed, r.Name+" ("+r.Reason+")")
		}
	}
	switch {
	case len(changed) > 0:
		return fmt.Sprintf("%s was undone, except for %s", op.title(), strings.Join(changed, ", "))
	case len(op.NotDeployed) > 0:
		return fmt.Sprintf("%s has ended without deploying %s", op.title(), strings.Join(op.NotDeployed, ", "))
	case op.State == Failed && op.MayUndo:
		return fmt.Sprintf("%s was not undone: %v", op.title(), op.Failure)
	case op.State == Superseded && op.MayUndo:
		return fmt.Sprintf("%s was stopped before it had succeeded, and was not undone", op.title())
	}
	return ""
}

func (op *operation) describeStall(now time.Time) string {
	if cause := op.describeStoppedWaves(); cause != "" {
		return fmt.Sprintf("%s has stalled at %s", op.title(), cause)
	}
	if elapsed(op.progressed, now) < stallTime {
		return ""
	}
	for i, w := range op.watches {
		if state := op.Progress[i].State; (state == applying || state == applied) && w.phase < held && !w.isResting {
			return strings.TrimSuffix(fmt.Sprintf("%s has stalled at %s: %s", op.title(), op.steps[i].Name, w.status), ": ")
		}
	}
	return ""
}
