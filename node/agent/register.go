package agent

import (
	"maps"
	"net"
	"runtime"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/agent/machine"
	"muster/node/agent/sandbox"
	"muster/node/agent/workload"
	"muster/node/lib/elements"
	"muster/offers/claim"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// Bounds, in seconds, on the heartbeat interval that the leader requests.
const minHeartbeat, maxHeartbeat = 0.1, 3600.

// publishLink publishes the state of the leader link and the agent's current AgentInfo.
func (a *Agent) publishLink() {
	a.published.SetLink(a.link.Link, a.info())
}

func (a *Agent) connected() {
	a.saveTerm()
	a.link.Connect()
	if a.leaderResponded() {
		a.registerWhenCurrent()
	} else if !a.purging {
		a.register()
	}
	a.publishLink()
}

func (a *Agent) disconnected() {
	a.link.Disconnect()
	a.goOffline(time.Now())
	a.publishLink()
}

// register sends the leader a registration with the agent's resources, tasks, executors and operations.
func (a *Agent) register() {
	a.link.Stale = false
	full := a.diskUnusable() || len(a.fitness.Containers) > 0 // the leader then stops offering the agent
	m := &protocol.Register{
		ConfinesFrameworks: new(true), // for a leader of 0.7.0
		Agent:              a.info(),
		AttributeTexts:     machine.AttributeTexts(a.cfg.Attributes),
		Architecture:       new(runtime.GOARCH),
		Version:            proto.String(mesos.Version),
		Capabilities:       Capabilities(),
		Incarnation:        &a.incarnation,
		HttpAddress:        new(net.JoinHostPort(a.cfg.IP, strconv.Itoa(a.cfg.Port))),
		Oversubscribed:     a.inventory.Revocable.Proto(),
		Withheld:           a.withheld(),
		DiskFull:           &full,
	}
	if a.diskFailed() {
		m.DiskFailed = new(true)
	}
	if faults := a.fitness.Network; len(faults) > 0 {
		m.NetworkFault = &faults[0].Cause
	}
	m.AcceptsIdleGuarantees = new(!a.inventory.Contended)
	m.Oversubscription, m.UnallocatedLimit = a.cfg.Oversubscription.Enum(), a.inventory.UnallocatedLimit.Proto()
	if a.cfg.TLSOnly != nil && a.cfg.TLSOnly() {
		m.TlsOnly = new(true)
	}
	m.PermittedDevices, m.Devices = a.cfg.Devices.Paths(), a.devices
	m.Operations = a.operations.Unacknowledged()
	m.Volumes = a.volumeHistories()
	listed := make(map[string]bool)
	addFramework := func(f *workload.Framework) {
		if !listed[f.ID] {
			listed[f.ID] = true
			m.Frameworks = append(m.Frameworks, f.Info)
		}
	}
	for _, t := range a.work.SortedTasks() {
		// List a task as ended if its terminal update has been acknowledged. On a dead disk, the task's checkpointed
		// state is out of date, and no further update would correct it at the leader.
		if t.Done() {
			m.Ended = append(m.Ended, &protocol.Reconcile_Task{FrameworkId: t.Launch.GetFrameworkId(), TaskId: t.Info().GetTaskId()})
			continue
		}
		m.Tasks = append(m.Tasks, a.work.TaskProto(t))
		addFramework(t.Framework)
	}
	for _, e := range a.work.Executors() {
		// Also list executors that have exited if the exit has not been reported yet. The leader would ignore the exit
		// of an executor that it does not know.
		if e.State != workload.ExecutorExitReported {
			m.Executors = append(m.Executors, e.Info())
			addFramework(e.Framework)
		}
	}
	for _, t := range a.published.Completed() {
		m.Ended = append(m.Ended, &protocol.Reconcile_Task{FrameworkId: t.Framework.GetId(), TaskId: t.Task.GetTaskId()})
	}
	m.Ended = append(m.Ended, a.nodeStateOwners()...)
	trimRegistration(m)
	a.link.Send(&protocol.AgentToMaster{
		Message: &protocol.AgentToMaster_Register{Register: m}, Proofs: a.registrationProofs(),
	})
}

func (a *Agent) volumeHistories() (out []*protocol.VolumeHistory) {
	all := a.volumes.Histories()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		h := all[name]
		out = append(out, &protocol.VolumeHistory{Name: &name, Lineage: &h.Lineage, Generation: &h.Generation})
	}
	return out
}

// maxRegister is the maximum size of a registration message in bytes. The link to the leader limits the size of
// messages, and an agent that cannot register would lose the tasks of all frameworks.
const maxRegister = 32 << 20

// maxRegisterElements leaves room for the proofs.
const maxRegisterElements = elements.Link * 9 / 10

func exceedsLinkLimits(m *protocol.Register) bool {
	if size := proto.Size(m); size > maxRegister || size <= int(maxRegisterElements) {
		return size > maxRegister
	}
	encoded, _ := proto.MarshalOptions{AllowPartial: true}.Marshal(m) // fails only for missing required fields
	return maxRegisterElements.CheckProtobuf(encoded, m.ProtoReflect().Descriptor()) != nil
}

// trimRegistration shrinks a registration message until the link accepts it. It strips nonessential fields from
// tasks and executors, starting with the largest.
func trimRegistration(m *protocol.Register) {
	for most := maxRegister / 16; exceedsLinkLimits(m) && most > 0; most /= 4 {
		for i, t := range m.Tasks {
			if proto.Size(t) > most {
				m.Tasks[i] = claim.TrimTask(t)
			}
		}
		for i, e := range m.Executors {
			if proto.Size(e) > most {
				m.Executors[i] = claim.TrimExecutor(e)
			}
		}
	}
}

// info returns the AgentInfo that offers are based on.
func (a *Agent) info() *mesos.AgentInfo {
	info := &mesos.AgentInfo{
		Hostname:   new(a.cfg.Hostname),
		Port:       new(int32(a.cfg.Port)),
		Resources:  a.offerable().Proto(),
		Attributes: a.attributes,
		Domain:     a.cfg.Domain,
	}
	if a.work.AgentID != "" {
		info.Id = &mesos.AgentID{Value: new(a.work.AgentID)}
	}
	return info
}

// Capabilities returns the Mesos agent capabilities that muster supports.
func Capabilities() []*mesos.AgentInfo_Capability {
	var cs []*mesos.AgentInfo_Capability
	for _, c := range []mesos.AgentInfo_Capability_Type{
		mesos.AgentInfo_Capability_MULTI_ROLE, mesos.AgentInfo_Capability_HIERARCHICAL_ROLE,
		mesos.AgentInfo_Capability_RESERVATION_REFINEMENT, mesos.AgentInfo_Capability_TASK_RESOURCE_LIMITS, mesos.AgentInfo_Capability_AGENT_DRAINING,
		mesos.AgentInfo_Capability_RESIZE_VOLUME, mesos.AgentInfo_Capability_AGENT_OPERATION_FEEDBACK,
		// Resource providers are not supported. The capability is listed anyway, because clients check for it before
		// they request operation feedback, as Mesos does.
		mesos.AgentInfo_Capability_RESOURCE_PROVIDER,
	} {
		cs = append(cs, &mesos.AgentInfo_Capability{Type: c.Enum()})
	}
	return cs
}

// handleRegistered completes the registration on this link. It starts heartbeats and immediately resends all
// unacknowledged updates.
func (a *Agent) handleRegistered(m *protocol.Registered) {
	if a.purging || !a.link.Connected {
		return
	}
	id := m.GetAgentId().GetValue()
	if !sandbox.IsValidFileName(id) {
		a.log.Error("leader assigned an invalid agent ID", "agent_id", id)
		return
	}
	if id != a.work.AgentID {
		if a.work.AgentID != "" {
			a.log.Warn("leader assigned a different agent ID", "agent_id", id, "before", a.work.AgentID)
		}
		a.work.AgentID = id
		a.saveAgent()
	}
	if a.draining != nil && len(a.draining.config.GetSparedFrameworks()) > 0 {
		// Clear any drain; the leader sends it again if it still applies. A drain that leaves tasks running never ends
		// by itself, and the leader may have dropped it while the agent was unreachable.
		a.setDrain(nil)
		a.saveAgent()
	}
	first := !a.link.Registered
	a.link.Registered = true
	a.goOnline()
	a.log.Info("registered", "agent_id", a.work.AgentID, "term", a.savedTerm, "tasks", len(a.work.Tasks))
	a.publishLink()
	if first {
		// Clamp the interval, so that a bad value can neither flood the leader nor stop the heartbeats.
		every := min(m.GetHeartbeatIntervalSeconds(), maxHeartbeat)
		if !(every >= minHeartbeat) { // the negated comparison also catches NaN
			every = minHeartbeat
		}
		a.heartbeat(time.Duration(every * float64(time.Second)))
	}
	if a.link.Stale {
		a.register()
	}
	for _, t := range a.work.SortedTasks() {
		a.resend(t)
	}
	for _, e := range a.work.Executors() {
		a.reportExit(e)
	}
	a.operations.Resend("")
	if m.History != nil {
		a.link.Send(a.history(int(m.GetHistory())))
	}
}

// maxHistory is the maximum size in bytes of the completed tasks that are sent to the leader.
const maxHistory = 1 << 20

// history returns up to limit of the most recently completed tasks.
func (a *Agent) history(limit int) *protocol.AgentToMaster {
	h := &protocol.History{}
	m := &protocol.AgentToMaster{Message: &protocol.AgentToMaster_History{History: h}}
	size := 0
	for _, t := range slices.Backward(a.published.CompletedUpTo(limit)) {
		if size += proto.Size(t.Task); size > maxHistory {
			break
		}
		h.Tasks, m.Proofs = append(h.Tasks, t.Task), appendProof(m.Proofs, t.Proof)
	}
	slices.Reverse(h.Tasks)
	return m
}

// handleRefused handles the leader's rejection of a registration, which can be temporary or permanent. An agent that
// was marked gone kills its tasks. It registers as a new agent only after the last task has terminated, when its
// resources are really free.
func (a *Agent) handleRefused(m *protocol.Refused) {
	a.link.Registered = false
	a.link.RejectReason = m.GetMessage()
	a.goOffline(time.Now())
	if !m.GetGone() {
		a.log.Error("leader rejected this agent", "agent_id", a.work.AgentID, "err", m.GetMessage())
		a.publishLink()
		return
	}
	a.log.Error("this agent was marked gone; killing its tasks and discarding its ID", "agent_id", a.work.AgentID, "err", m.GetMessage())
	a.publishLink()
	a.purging = true
	for _, e := range a.work.Executors() {
		e.Control.Shutdown()
	}
	for _, t := range a.work.SortedTasks() {
		if t.Executor.IsCommandTask() {
			a.kill(t, workload.Kill{Grace: a.cfg.KillGrace})
		}
		a.capShutdownDelay(t, a.cfg.KillGrace)
	}
	a.removeAbandonedTasks()
	a.finishPurgeIfDone()
}

// MarkGone kills all tasks as if the leader had reported the agent as gone. It is used when the agent has been marked
// gone but the leader can no longer send messages to this node.
func (a *Agent) MarkGone(why string) {
	a.loop.Post(func() {
		if a.work.AgentID != "" && !a.purging {
			a.handleRefused(&protocol.Refused{Gone: new(true), Message: &why})
		}
		for framework := range a.nodeStates {
			a.deleteNodeState(framework)
		}
	})
}

// finishPurgeIfDone discards the ID of an agent that was marked gone, once its last task and executor have been
// removed. The agent then registers again.
func (a *Agent) finishPurgeIfDone() {
	if !a.purging || len(a.work.Frameworks) > 0 {
		return
	}
	a.purging = false
	a.operations.DiscardPending()
	a.work.AgentID = ""
	a.setDrain(nil)
	a.saveAgent()
	if a.link.Connected {
		a.register()
	}
}
