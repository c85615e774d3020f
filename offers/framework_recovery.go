package offers

import (
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/registry"
	"muster/offers/view"
)

// leastLeft is how long any new leader waits for a framework that is away.
const leastLeft = time.Minute

// recoverFramework brings in a framework that an earlier leader admitted. It may
// come back until its failover timeout is over. No task ends because a leader does: who was
// to come back may have found none, and has ten minutes from now. That is given once, or leaders that
// follow each other would keep a framework for ever; and again where they ended long ago, so that none was there.
func (m *Master) recoverFramework(r *registry.Framework) {
	f := m.AddFramework(r.GetInfo())
	f.FromEarlierLeader = true
	f.ResumableSession, f.BrokenSession = r.GetSessionId(), r.GetMissedSessionId()
	f.Registered = m.Now
	if f.ResumableSession != "" {
		m.ResumableSessions.Add(f.ResumableSession, f)
	}
	m.Allocator.AddFramework(m.Now, f.ID, f.Options())
	if r.Deadline == nil {
		m.Enter(f, cluster.FrameworkAwaited)
		f.Deadline = m.After(m.Config.GatewayGrace, func() { m.Disconnected(f) })
		return
	}
	m.Enter(f, cluster.FrameworkRecovered)
	left := time.Unix(0, r.GetDeadline()).Sub(m.Now)
	if left < m.Config.ResubscribeTimeout && !r.GetExtended() || left < -leastLeft-maxLeaderGap {
		m.ExtendDeadline(f)
		return
	}
	f.Deadline = m.After(max(left, min(leastLeft, m.Config.ResubscribeTimeout)), func() { m.RemoveFramework(f) })
}

// recoverEndedFrameworks tells the view of the frameworks that the registry remembers.
func (m *Master) recoverEndedFrameworks() {
	for _, f := range m.Registry.EndedFrameworks() {
		fact := &master.Response_GetFrameworks_Framework{
			FrameworkInfo: f.GetInfo(), Active: proto.Bool(false), Connected: proto.Bool(false), Recovered: proto.Bool(false),
			UnregisteredTime: &mesos.TimeInfo{Nanoseconds: proto.Int64(f.GetTime())}, // always set: it says that the framework has ended
		}
		m.Publish(view.FrameworkEvent(fact))
		m.Publish(view.FrameworkRemovedEvent(f.GetInfo().GetId().GetValue()))
	}
}
