package agent

import (
	"net"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/agent/sandbox"
	"muster/node/agent/workload"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// The leader says how often it wants to hear of the agent, between these, in seconds.
const minHeartbeat, maxHeartbeat = 0.1, 3600.

// publishLink shows how the agent stands with the leader, and what it offers.
func (a *Agent) publishLink() {
	a.published.SetLink(a.link.Link, a.info())
}

func (a *Agent) connected() {
	a.saveTerm()
	a.link.Connect()
	if !a.purging {
		a.register()
	}
	a.publishLink()
}

func (a *Agent) disconnected() {
	a.link.Disconnect()
	a.publishLink()
}

// register announces the agent with all it holds.
func (a *Agent) register() {
	a.link.Stale = false
	full := a.diskUnusable()
	m := &protocol.Register{
		Agent:          a.info(),
		Version:        proto.String(mesos.Version),
		Capabilities:   Capabilities(),
		Incarnation:    &a.incarnation,
		HttpAddress:    proto.String(net.JoinHostPort(a.cfg.IP, strconv.Itoa(a.cfg.Port))),
		Oversubscribed: a.inventory.Revocable.Proto(),
		Withheld:       a.withheld(),
		DiskFull:       &full,
	}
	if a.cfg.TLSOnly {
		m.TlsOnly = proto.Bool(true)
	}
	m.Operations = a.operations.Messages()
	told := make(map[string]bool)
	tell := func(f *workload.Framework) {
		if !told[f.ID] {
			told[f.ID] = true
			m.Frameworks = append(m.Frameworks, f.Info)
		}
	}
	for _, t := range a.work.Sorted() {
		if t.Done() { // on a dead disk its state is still that of before, and no update would follow
			m.Ended = append(m.Ended, &protocol.Reconcile_Task{FrameworkId: t.Launch.GetFrameworkId(), TaskId: t.Info().GetTaskId()})
			continue
		}
		m.Tasks = append(m.Tasks, a.work.TaskProto(t))
		tell(t.Framework)
	}
	for _, e := range a.work.Executors() {
		if e.State != workload.ExecutorExitReported { // one that has ended too: a leader that did not know it would swallow its FAILURE, which is told next
			m.Executors = append(m.Executors, e.Info())
			tell(e.Framework)
		}
	}
	for _, t := range a.published.Completed() {
		m.Ended = append(m.Ended, &protocol.Reconcile_Task{FrameworkId: t.Framework.GetId(), TaskId: t.Task.GetTaskId()})
	}
	shorten(m)
	a.link.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: m}})
}

// maxRegister is the most that a registration says, in bytes. No link takes a message of any size,
// and an agent that could not register would be lost with the tasks of all.
const maxRegister = 32 << 20

// shorten leaves out what a leader can do without, of the largest tasks and executors first.
func shorten(m *protocol.Register) {
	for most := maxRegister / 16; proto.Size(m) > maxRegister && most > 0; most /= 4 {
		for i, t := range m.Tasks {
			if proto.Size(t) > most {
				m.Tasks[i] = &mesos.Task{
					Name: t.Name, TaskId: t.TaskId, FrameworkId: t.FrameworkId, ExecutorId: t.ExecutorId, AgentId: t.AgentId, State: t.State,
					Resources: t.Resources, StatusUpdateState: t.StatusUpdateState, StatusUpdateUuid: t.StatusUpdateUuid, User: t.User, Limits: t.Limits,
				}
			}
		}
		for i, e := range m.Executors {
			if proto.Size(e) > most {
				m.Executors[i] = &mesos.ExecutorInfo{Type: e.Type, ExecutorId: e.ExecutorId, FrameworkId: e.FrameworkId, Resources: e.Resources}
			}
		}
	}
}

// info describes the agent as offers tell it.
func (a *Agent) info() *mesos.AgentInfo {
	info := &mesos.AgentInfo{
		Hostname:   proto.String(a.cfg.Hostname),
		Port:       proto.Int32(int32(a.cfg.Port)),
		Resources:  a.offerable().Proto(),
		Attributes: a.attributes,
		Domain:     a.cfg.Domain,
	}
	if a.work.AgentID != "" {
		info.Id = &mesos.AgentID{Value: proto.String(a.work.AgentID)}
	}
	return info
}

// Capabilities are what agents can do, of what frameworks and leaders may ask them for.
func Capabilities() []*mesos.AgentInfo_Capability {
	var cs []*mesos.AgentInfo_Capability
	for _, c := range []mesos.AgentInfo_Capability_Type{
		mesos.AgentInfo_Capability_MULTI_ROLE, mesos.AgentInfo_Capability_HIERARCHICAL_ROLE,
		mesos.AgentInfo_Capability_RESERVATION_REFINEMENT, mesos.AgentInfo_Capability_TASK_RESOURCE_LIMITS, mesos.AgentInfo_Capability_AGENT_DRAINING,
		mesos.AgentInfo_Capability_RESIZE_VOLUME, mesos.AgentInfo_Capability_AGENT_OPERATION_FEEDBACK,
		// There is none; but clients look for it before they ask for feedback, as Mesos does.
		mesos.AgentInfo_Capability_RESOURCE_PROVIDER,
	} {
		cs = append(cs, &mesos.AgentInfo_Capability{Type: c.Enum()})
	}
	return cs
}

// registered begins the exchange on this link: whatever the framework has not
// acknowledged is sent again at once.
func (a *Agent) registered(m *protocol.Registered) {
	if a.purging || !a.link.Connected {
		return
	}
	id := m.GetAgentId().GetValue()
	if !sandbox.FileName(id) {
		a.log.Error("leader gave the agent an ID that it cannot bear", "agent_id", id)
		return
	}
	if id != a.work.AgentID {
		if a.work.AgentID != "" {
			a.log.Warn("leader gave the agent another ID", "agent_id", id, "before", a.work.AgentID)
		}
		a.work.AgentID = id
		a.saveAgent()
	}
	first := !a.link.Registered
	a.link.Registered = true
	a.log.Info("registered", "agent_id", a.work.AgentID, "term", a.savedTerm, "tasks", len(a.work.Tasks))
	a.publishLink()
	if first {
		// Bounded both ways, so that no figure makes the agent busy or mute.
		every := min(m.GetHeartbeatIntervalSeconds(), maxHeartbeat)
		if !(every >= minHeartbeat) { // not a number is neither
			every = minHeartbeat
		}
		a.heartbeat(time.Duration(every * float64(time.Second)))
	}
	if a.link.Stale {
		a.register()
	}
	for _, t := range a.work.Sorted() {
		a.resend(t)
	}
	for _, e := range a.work.Executors() {
		a.reportExit(e)
	}
	a.operations.Resend("")
	if m.History != nil {
		a.link.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_History{History: a.history(int(m.GetHistory()))}})
	}
}

// maxHistory is the most that is said of tasks that have ended, in bytes.
const maxHistory = 1 << 20

// history returns the tasks that ended here last, up to so many.
func (a *Agent) history(most int) *protocol.History {
	h := &protocol.History{}
	size := 0
	for _, t := range slices.Backward(a.published.Completed()) {
		if size += proto.Size(t.Task); len(h.Tasks) == most || size > maxHistory {
			break
		}
		h.Tasks = append(h.Tasks, t.Task)
	}
	slices.Reverse(h.Tasks)
	return h
}

// refused: the leader does not want this agent, for now or ever. One that was marked gone registers anew, as a new one, when
// its last task has ended: its resources are really free by then.
func (a *Agent) refused(m *protocol.Refused) {
	a.link.Registered = false
	a.link.Refused = m.GetMessage()
	if !m.GetGone() {
		a.log.Error("leader refused this agent", "agent_id", a.work.AgentID, "err", m.GetMessage())
		a.publishLink()
		return
	}
	a.log.Error("this agent was marked gone: its tasks are ended and its ID is forgotten", "agent_id", a.work.AgentID, "err", m.GetMessage())
	a.publishLink()
	a.purging = true
	for _, e := range a.work.Executors() {
		e.Control.Shutdown()
	}
	for _, t := range a.work.Sorted() {
		if t.Executor.IsCommandTask() {
			a.kill(t, workload.Kill{Grace: a.cfg.KillGrace})
		}
	}
	a.settle()
	a.purged()
}

// Abandon ends all tasks as if the leader had marked the agent gone: it has, but can tell
// this node nothing any more.
func (a *Agent) Abandon(why string) {
	a.loop.Post(func() {
		if a.work.AgentID != "" && !a.purging {
			a.refused(&protocol.Refused{Gone: proto.Bool(true), Message: &why})
		}
	})
}

// purged forgets the agent's ID when its last task and executor have ended.
func (a *Agent) purged() {
	if !a.purging || len(a.work.Frameworks) > 0 {
		return
	}
	a.purging = false
	a.operations.Disown()
	a.work.AgentID = ""
	a.setDrain(nil)
	a.saveAgent()
	if a.link.Connected {
		a.register()
	}
}
