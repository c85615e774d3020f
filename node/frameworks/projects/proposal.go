package projects

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/offers/extension/composelabel"
)

// Proposal is a release that has yet to be checked. The caller has the schedulers validate and authorize its
// definitions together, and passes the result to Plan or Deploy.
type Proposal struct {
	Services PutServices       // as they would be afterwards; those that are removed have no instances
	Jobs     []json.RawMessage // those that change
	Items    []Item            // the versions that become current
	Removed  []string          // IDs

	kind        OperationKind
	message     string
	rollbackTo  int
	keepsOthers bool            // see Submission.KeepOthers
	manual      map[string]bool // see state.Manual
	plan        func(redefined map[string]bool) stepList
}

func (pr *Proposal) addItems(c Cluster, items []Item) {
	for _, item := range items {
		if !c.isCurrent(item) && !slices.Contains(pr.Items, item) {
			pr.Items = append(pr.Items, item)
		}
	}
}

// addOthers adds the services that have no new definition in next, but release their routes.
func (pr *Proposal) addOthers(c Cluster, h handover, next map[string]json.RawMessage, removed []string) {
	pr.Removed = removed
	for _, id := range removed {
		if sv := c.Services[id]; sv != nil {
			pr.Services.Definitions = append(pr.Services.Definitions, encode(stopped(sv, retire, nil)))
		}
	}
	for _, id := range without(slices.Sorted(maps.Keys(h.final)), removed) {
		if next[id] == nil {
			pr.Services.Definitions = append(pr.Services.Definitions, h.final[id])
		}
	}
}

// Request identifies a request to change a project.
type Request struct {
	Caller Caller
	// IfRevision is the revision from which the client has derived the request, or nil.
	IfRevision *int
}

// Plan tells what Deploy would do.
type Plan struct {
	Runs []string `json:"runs"` // the IDs of the one-time jobs that run, and of the services that have exited
	// Conflict is the reason for which Deploy would fail now, or "".
	Conflict string `json:"conflict,omitempty"`
	// Idle means that nothing would change, and that nothing would have to be waited for.
	Idle bool `json:"idle,omitempty"`
}

// Plan describes a proposal, given the IDs of the services whose definitions it changes. It changes nothing.
func (p *Project) Plan(now time.Time, c Cluster, r Request, pr *Proposal, redefined map[string]bool) Plan {
	steps := pr.plan(redefined)
	plan := Plan{Runs: dueRuns(c, steps)}
	if err := p.checkMayDeploy(r, pr); err != nil && p.findIncluding(steps, redefined) == nil {
		plan.Conflict = err.Error()
	}

	trial := New(p.Name)
	trial.begin(now, &operation{Kind: pr.kind}, steps)
	work := trial.Advance(now, c)
	plan.Idle = len(work) == 0 && trial.state.Deployment.Failure == nil && trial.state.Deployment.hasStarted()
	return plan
}

// dueRuns returns Plan.Runs.
func dueRuns(c Cluster, steps stepList) []string {
	ids := []string{}
	for i, s := range steps {
		sv, j := c.Services[s.ID], c.Jobs[s.ID]
		hasExited := s.Verb == deploy && sv != nil && len(sv.Exits) > 0
		isDue := s.Verb == run && (j == nil || steps[i-1].Again || !j.isCompleted())
		if (hasExited || isDue) && !slices.Contains(ids, s.ID) {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// Deploy starts a proposal, given the IDs of the services whose definitions it changes. It returns the operation's ID,
// which is that of the release in progress if that makes the same changes.
func (p *Project) Deploy(now time.Time, c Cluster, r Request, pr *Proposal, redefined map[string]bool) (int, error) {
	steps := pr.plan(redefined)
	if op := p.findIncluding(steps, redefined); op != nil {
		return op.ID, nil
	}
	if err := p.checkMayDeploy(r, pr); err != nil {
		return 0, err
	}
	if err := checkItemsStored(c, steps); err != nil {
		return 0, err
	}
	if len(steps) == 0 && pr.kind == Up && len(c.members(p.Name)) == 0 {
		return 0, invalid("/units", "got none, expected at least one service or job")
	}

	p.Adopt(now, c)
	p.recordServed(c)
	p.supersede(now, c, p.state.Command)
	changes := steps.changedNames()
	hasChanges := len(changes)+len(pr.Items) > 0
	if !hasChanges && p.leavesReleaseUnfinished(c, pr, steps) {
		op := &operation{Kind: pr.kind, Caller: r.Caller, Passive: true}
		p.begin(now, op, steps)
		return op.ID, nil
	}

	p.reviewBaseline(c)
	p.excuseFailing(c, steps)
	p.recordOwnVersions(c, steps)
	undistributed := p.undistributedItems(c)
	inherited := slices.DeleteFunc(p.supersede(now, c, p.state.Deployment), func(old step) bool {
		return slices.ContainsFunc(steps, func(s step) bool { return s.ID == old.ID })
	})

	// Without changes, a release records that the project has recovered from a failed or superseded one.
	op := &operation{Kind: pr.kind, Caller: r.Caller, MayUndo: p.wasRunning(c)}
	if latest := p.latestRelease(); hasChanges || latest == nil || latest.State != Succeeded {
		op.Release = p.nextReleaseNumber()
		p.addRelease(&release{Irreversible: steps.irreversible(), Release: Release{
			Number: op.Release, Author: r.Caller.Principal, Time: now, Message: pr.message, RollbackTo: pr.rollbackTo,
			Changes: changes, State: Running,
		}})
	}

	maps.Copy(p.state.Manual, pr.manual)
	maps.DeleteFunc(p.state.Manual, func(id string, isManual bool) bool {
		_, isSubmitted := pr.manual[id]
		return !isManual || (!isSubmitted && !c.has(id))
	})
	for _, s := range steps {
		if s.changesDefinition() && isService(s.ID) {
			p.state.Fingerprints[s.ID] = c.fingerprint(s.ID)
		}
	}

	steps = append(steps, inherited...)
	steps.addRestartOfOthers(undistributed)
	p.begin(now, op, steps)
	for i, s := range steps {
		if s.Inherited {
			op.Progress[i].State = applied
		}
	}
	return op.ID, nil
}

// leavesReleaseUnfinished reports whether the latest release has not succeeded, and the steps of a proposal without
// changes cannot show that it has recovered.
func (p *Project) leavesReleaseUnfinished(c Cluster, pr *Proposal, steps []step) bool {
	latest := p.latestRelease()
	if latest == nil || latest.State == Succeeded || pr.kind != Up {
		return false
	}
	return pr.keepsOthers || slices.ContainsFunc(c.members(p.Name), func(id string) bool {
		isOmitted := !slices.ContainsFunc(steps, func(s step) bool { return s.ID == id })
		return isOmitted && slices.Contains(latest.Changes, c.name(id))
	})
}

// checkMayDeploy rejects a release while another one is changing the project. One that only watches its services, or
// waits for a promotion, can be superseded, because the new one may be the fix.
func (p *Project) checkMayDeploy(r Request, pr *Proposal) error {
	if op := p.state.Deployment; op.isActive() && op.hasUnappliedChanges(func(s *step) bool { return !s.Final }) {
		return p.errInProgress(op)
	}
	if op := p.state.Deployment; op.isActive() && pr.keepsOthers && !op.awaitsPromotion() { // it is never the fix
		return p.errInProgress(op)
	}
	if op := p.state.Command; op.isActive() && op.Passive && pr.keepsOthers && !op.hasStarted() {
		return conflict("another command is waiting for services of %s", p.Name)
	}
	if r.IfRevision != nil && p.IsStored() && *r.IfRevision != p.state.Revision {
		last := p.state.Deployment
		if last == nil || last.ID != p.state.Revision {
			last = p.state.Command
		}
		return conflict("the project %s was changed in the meantime, by `muster compose %s`%s: run the command again",
			p.Name, last.Kind, last.Caller.of())
	}
	return nil
}

func (p *Project) errInProgress(op *operation) error {
	if op.isCleaningUp() {
		return conflict("%s of %s is being undone: wait for that", op.title(), p.Name)
	}
	return conflict("%s of %s, started%s, is in progress: wait for it, or undo it with "+
		"`muster compose -p %[2]s cancel`", op.title(), p.Name, op.Caller.by())
}

// of is like by, for the owner of a command.
func (c Caller) of() string {
	if c.Principal == "" {
		return ""
	}
	return " of " + c.Principal
}

func (op *operation) title() string {
	if op.Release == 0 {
		return fmt.Sprintf("`muster compose %s`", op.Kind)
	}
	return fmt.Sprintf("release %d", op.Release)
}

// findIncluding returns the operation in progress that covers all the steps, or nil. A client that has lost its
// connection then follows that operation again.
func (p *Project) findIncluding(steps []step, redefined map[string]bool) *operation {
	for _, op := range []*operation{p.state.Deployment, p.state.Command} {
		if op.isActive() && !op.isCleaningUp() && len(steps) > 0 && op.includes(steps, redefined) {
			return op
		}
	}
	return nil
}

func (op *operation) includes(steps []step, redefined map[string]bool) bool {
	// If a service still differs after all changes, another command has scaled or stopped it.
	isComplete := !op.hasUnappliedChanges(func(s *step) bool { return !s.Final })
	for _, s := range steps {
		covers := func(own step) bool {
			sameGate := func(a, b gate) bool { return a.Phase == b.Phase && op.steps[a.Step].ID == steps[b.Step].ID }
			if own.Verb == await && !slices.EqualFunc(own.Gates, s.Gates, sameGate) {
				return false
			}
			lacks := func(item Item) bool {
				isSame := func(other Item) bool { return other.Key() == item.Key() && other.Version == item.Version }
				return !slices.ContainsFunc(own.Items, isSame)
			}
			if s.Verb == useItems && slices.ContainsFunc(s.Items, lacks) {
				return false
			}
			return own.ID == s.ID && own.Verb == s.Verb && (s.Definition == nil || own.Source == s.Source)
		}
		at := slices.IndexFunc(op.steps, covers)
		if at < 0 || op.Progress[at].State == skipped || (isComplete && s.Verb == deploy && redefined[s.ID]) {
			return false
		}
	}
	// The steps must not contradict a change that is still to come.
	return !op.hasUnappliedChanges(func(own *step) bool {
		return slices.ContainsFunc(steps, func(s step) bool {
			return s.ID == own.ID && s.Verb == own.Verb && s.Source != own.Source
		})
	})
}

func checkItemsStored(c Cluster, steps []step) error {
	for _, s := range steps {
		for _, item := range s.Items {
			if !c.isStored(item) {
				return conflict("%s needs version %d of the %s %s, which the cluster does not have",
					s.Name, item.Version, item.Kind, item.Name)
			}
		}
	}
	return nil
}

// reviewBaseline prepares the baseline of an unfinished release for the next one.
func (p *Project) reviewBaseline(c Cluster) {
	// A service that has been repaired by hand must not return to what it was before.
	for _, id := range slices.Sorted(maps.Keys(p.state.Fingerprints)) {
		if _, recorded := p.baseline[id]; !recorded || p.wasChangedByOthers(c, id) {
			p.dropBaseline(id)
		}
	}

	// A release that has failed may have recovered since. It is then what an undo should return to.
	if op := p.state.Deployment; op == nil || op.State != Failed || len(op.NotDeployed) > 0 {
		return
	}
	for id := range p.baseline {
		if sv := c.Services[id]; sv != nil && (!sv.RolledOut || sv.App.Labels[composelabel.Stopped] == forUpdateLabel) {
			return
		}
	}
	p.clearBaseline()
}

// excuseFailing marks the steps of the services that fail already, for no reason that an undo would remove.
func (p *Project) excuseFailing(c Cluster, steps []step) {
	for i := range steps {
		s, sv := &steps[i], c.Services[steps[i].ID]
		if _, wasChanged := p.baseline[s.ID]; wasChanged || s.Verb != deploy || sv == nil {
			continue
		}
		s.Excused = sv.isFailing() && (s.Definition == nil || sv.Serving == 0)
	}
}

// wasRunning reports whether the last good state has a service with instances, or a job that can be triggered.
func (p *Project) wasRunning(c Cluster) bool {
	for _, id := range slices.AppendSeq(c.members(p.Name), maps.Keys(p.baseline)) {
		m, recorded := p.baseline[id]
		if !recorded {
			m = p.snapshot(c, id)
		}
		hasInstances := m.App != nil && (m.App.Instances > 0 || m.App.IsGlobal())
		if hasInstances || (m.Triggered && !isRetired(m.Job.Labels)) {
			return true
		}
	}
	return false
}

// supersede ends an operation, which may be nil or have ended. It returns the steps that still watch changed services.
func (p *Project) supersede(now time.Time, c Cluster, op *operation) (watching []step) {
	if !op.isActive() {
		return nil
	}
	op.NotDeployed = append(op.NotDeployed, op.outstandingNames()...)
	if op.isCleaningUp() {
		if len(op.NotDeployed) == 0 {
			p.addEarlierRemainders(c, op)
		}
		p.end(now, op, op.Outcome)
		return nil
	}

	for i, s := range op.steps {
		if s.Verb == deploy && s.Definition != nil && op.Progress[i].State == applied {
			s.Gates = nil
			s.Stage = 0
			s.Inherited = true
			watching = append(watching, s)
		}
	}
	if r := p.findRelease(op.Release); r != nil {
		r.Members = p.snapshotAll(c)
	}
	p.end(now, op, Superseded)
	return watching
}
