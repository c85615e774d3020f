package agentguard

import (
	"fmt"
	"slices"
	"time"

	"muster/offers/claim"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/resource"
)

// register verifies a registration in a secured cluster.
func (l *agentLink) register(m *protocol.AgentToMaster) error {
	r := m.GetRegister()
	id := r.GetAgent().GetId().GetValue()
	l.registered = false
	if l.ledger != nil {
		l.ledger.registering.Lock()
		defer l.ledger.registering.Unlock()
		if l.ledger.supersedes(l) { // the registration was delayed, and would omit the tasks that were launched since
			return errRegisterAgain
		}
	}
	stored, err := l.term.loadRecord(l.peer)
	if err != nil {
		return err
	}
	acceptsAll := stored.AcceptNext && (l.ledger == nil || time.Now().Before(stored.AcceptUntil))
	if l.ledger != nil {
		if !l.ledger.allowRegistration(r) {
			return errTooManyRegistrations // unlike a rejection, a closed link does not stop offline restarts
		}
		if err := checkDescription(r); err != nil {
			return l.refuse(err)
		}
		if stored.AcceptNext && !acceptsAll && l.holdUnproven(r, l.verifier(append(m.Proofs, stored.Accepted)...)) {
			return errNotAccepted
		}
		proven := acceptsAll || l.verifier(append(m.Proofs, stored.Accepted)...).proves(claim.Agent(id))
		if err := l.checkAgentID(id, proven); err != nil {
			return l.refuse(err)
		}
	}
	if acceptsAll && l.ledger != nil {
		l.ledger.accepting.Add(1)
		defer l.ledger.accepting.Add(-1)
	}
	if stored.AcceptNext {
		var claims []claim.Claim
		if acceptsAll {
			claims = claim.Reported(r)
		}
		if stored, err = l.term.acceptClaims(l.signer, claims); err != nil {
			return err
		}
	}
	if l.ledger != nil {
		latest, _, err := l.term.table.Get(l.peer + rosterSuffix)
		if err != nil {
			return err
		}
		l.ledger.setAcceptUntil(stored.AcceptUntil)
		v := l.verifier(append(m.Proofs, stored.Accepted)...)
		l.removeUnproven(r, v)
		if err := l.applyPinned(r, stored); err != nil {
			return err
		}
		for _, kill := range l.ledger.recordRegistration(l, r, newRosterCheck(latest.Roster, v), acceptsAll) {
			if err := l.reply(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_KillTask{KillTask: kill}}); err != nil {
				return err
			}
		}
	}
	if l.ledger != nil && len(stored.Accepted) > 0 && (acceptsAll || l.acceptedProofs.Load() == nil) {
		l.acceptedProofs.Store(new(l.proveAccepted(r, acceptsAll)))
	}
	l.registered = true
	return l.forward(m)
}

func (l *agentLink) refuse(why error) error {
	defer l.Close(why)
	l.term.guard.rejected.Add(1)
	l.term.guard.cfg.Log.Warn("rejected an agent's registration", "peer", l.peer, "err", why)
	return l.reply(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Refused{
		Refused: &protocol.Refused{Message: new(why.Error())},
	}})
}

const acceptHint = "if you trust this machine, run `muster node accept NODE`"

// checkAgentID returns an error unless the node may register under an ID, which is empty for a new agent.
func (l *agentLink) checkAgentID(id string, proven bool) error {
	var known *registry.Agent
	l.term.Read(func(s *registry.State) { known = s.Agent(id) })
	switch {
	case known.GetStatus() == registry.Agent_GONE: // the master rejects it
		return nil
	case known != nil && known.GetPeerId() == l.peer && known.GetStatus() == registry.Agent_ADMITTED:
		return nil
	case known != nil && known.GetPeerId() != l.peer && l.term.guard.cfg.Alive(known.GetPeerId()):
		return fmt.Errorf("the agent ID %.100q belongs to another node", id)
	case id != "" && known.GetPeerId() != l.peer && !proven:
		return fmt.Errorf("no leader has given the agent ID %.100q to this node: %s", id, acceptHint)
	}
	var all []*registry.Agent
	l.term.Read(func(s *registry.State) { all = s.AgentsOfPeer(l.peer) })
	count := 0
	for _, a := range all {
		if a.GetInfo().GetId().GetValue() == id {
			continue
		}
		other := a.GetInfo().GetId().GetValue()
		if a.GetDeactivated() {
			return fmt.Errorf("this node's agent %s is deactivated: run `muster node reactivate %[1]s` first", other)
		}
		if a.GetStatus() != registry.Agent_GONE {
			count++
		}
		if count == maxAgents && known == nil {
			return fmt.Errorf("this node has %d earlier agents: run `muster node gone %s` first", count, other)
		}
	}
	return nil
}

// maxGeneration is far below the limit for launches, because the volumes that replace a node's inherit its generation.
const maxGeneration = 1 << 32

// removeUnproven removes from a registration everything that no leader has assigned to the node. The agent keeps those
// tasks and volumes, because an admin may accept them.
func (l *agentLink) removeUnproven(r *protocol.Register, v verifier) {
	count := func() int {
		return len(r.Tasks) + len(r.Executors) + len(r.Operations) + len(r.GetAgent().GetResources())
	}
	before := count()
	r.Tasks = slices.DeleteFunc(r.Tasks, func(t *mesos.Task) bool {
		return t.GetAgentId().GetValue() != r.GetAgent().GetId().GetValue() || !v.admitTask(t)
	})
	r.Executors = slices.DeleteFunc(r.Executors, func(e *mesos.ExecutorInfo) bool { return !v.proves(claim.Executor(e)) })
	r.Operations = slices.DeleteFunc(r.Operations, func(o *mesos.Operation) bool { return !v.admitOperation(o) })
	if r.Agent != nil {
		r.Agent.Resources = slices.DeleteFunc(r.Agent.Resources, v.rejectsResource)
	}
	r.Oversubscribed = slices.DeleteFunc(r.Oversubscribed, l.verifier().rejectsResource)
	r.Volumes = slices.DeleteFunc(r.Volumes, func(h *protocol.VolumeHistory) bool {
		return h.GetGeneration() > maxGeneration
	})
	for i, f := range r.Frameworks {
		if !v.proves(claim.Framework(f)) {
			l.term.Read(func(s *registry.State) { r.Frameworks[i] = s.Framework(f.GetId().GetValue()).GetInfo() })
		}
	}
	r.Frameworks = slices.DeleteFunc(r.Frameworks, func(f *mesos.FrameworkInfo) bool { return f == nil })
	if n := before - count(); n > 0 {
		l.term.guard.rejected.Add(int64(n))
		l.term.guard.cfg.Log.Warn("ignoring work that no leader has placed on a node", "peer", l.peer, "count", n)
		r.Withheld = append(r.Withheld, fmt.Sprintf(
			"ignoring tasks, reservations or volumes that no leader has placed there (%d): %s", n, acceptHint))
	}
}

func (v verifier) rejectsResource(r *mesos.Resource) bool {
	set, err := resource.FromProto([]*mesos.Resource{r})
	// An empty resource is not part of the set, but readers of the AgentInfo would still see its reservation.
	reserved := len(r.GetReservations()) > 0 || r.GetReservation() != nil || r.GetDisk().GetPersistence() != nil
	return err != nil || set.Empty() && reserved || !v.proves(claim.Resources(set)...)
}

// supersedes reports whether the node has registered on a later link.
func (b *ledger) supersedes(l *agentLink) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.link != nil && b.link.sequence > l.sequence
}

func (b *ledger) setAcceptUntil(until time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.acceptUntil = until
}

// recordRegistration applies a registration whose contents are proven. It removes the tasks that have ended before, and
// returns the kills for them. Those are the tasks that the stored roster invalidates, and those that an earlier
// registration in this term has omitted.
func (b *ledger) recordRegistration(
	l *agentLink, r *protocol.Register, earlier rosterCheck, acceptsAll bool,
) (kills []*protocol.KillTask) {
	b.mu.Lock()
	defer b.mu.Unlock()
	first := b.link == nil || acceptsAll
	if b.link != nil && b.link != l {
		b.link.Close(errRegisterAgain) // a node has only one agent
	}
	b.link, b.serial = l, max(b.serial, earlier.serial, clockSerial())
	b.invalidateEnded()
	isCurrent := func(w Work) bool { return acceptsAll || first && earlier.isCurrent(w) }
	b.markOmitted(l, r)
	frameworks := map[string]*mesos.FrameworkInfo{}
	for _, f := range r.Frameworks {
		frameworks[f.GetId().GetValue()] = f
	}
	r.Tasks = slices.DeleteFunc(r.Tasks, func(t *mesos.Task) bool {
		id := idOf(t.GetFrameworkId(), t.GetTaskId())
		kill := &protocol.KillTask{FrameworkId: t.GetFrameworkId(), TaskId: t.GetTaskId()}
		if b.tasks[id] != nil && b.tasks[id].omitted {
			delete(b.tasks, id)
		}
		if b.tasks[id] == nil && frameworks[id.framework] != nil && (t.GetState().Terminal() || isCurrent(id.task())) {
			b.addTask(t, frameworks[id.framework])
			b.tasks[id].killed = !t.GetState().Terminal() && earlier.isKilled(id.task())
			if b.tasks[id].killed && t.GetState() != mesos.TaskState_TASK_KILLING { // the kill may have been lost
				kills = append(kills, kill)
			}
		}
		if b.tasks[id] == nil {
			kills = append(kills, kill)
			return true
		}
		if t.GetStatusUpdateState().Terminal() { // the framework is told this state
			t.State, b.tasks[id].terminalUUID = t.StatusUpdateState, t.GetStatusUpdateUuid()
		}
		bindStatuses(t)
		t.StatusUpdateState = reportableState(t.StatusUpdateState)
		t.State = b.tasks[id].setState(t.GetState())
		return false
	})
	r.Executors = slices.DeleteFunc(r.Executors, func(e *mesos.ExecutorInfo) bool {
		if isCurrent(idOf(e.GetFrameworkId(), e.GetExecutorId()).executor()) {
			b.addExecutor(e, nil, false)
		}
		return b.executors[idOf(e.GetFrameworkId(), e.GetExecutorId())].runs == 0
	})
	return kills
}

// markOmitted marks the work that a registration lacks. If the node was unreachable, the master has dropped that work
// and will never send a kill for it. A launch on the same link is exempt, because it may have crossed the registration.
func (b *ledger) markOmitted(l *agentLink, r *protocol.Register) {
	tasks, executors := map[workID]bool{}, map[workID]bool{}
	for _, t := range r.Tasks {
		tasks[idOf(t.GetFrameworkId(), t.GetTaskId())] = true
	}
	for _, e := range r.Executors {
		executors[idOf(e.GetFrameworkId(), e.GetExecutorId())] = true
	}
	for id, t := range b.tasks {
		t.omitted = t.omitted || !tasks[id] && t.launchedOn != l
	}
	for id, e := range b.executors {
		e.omitted = e.omitted || !executors[id] && e.launchedOn != l
		b.executors[id] = e
	}
}
