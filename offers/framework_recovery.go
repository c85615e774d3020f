package offers

import (
	"time"

	"muster/offers/core/cluster"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/registry"
	"muster/offers/view"
)

// minRecoveryWait is the minimum time that a new leader waits for a disconnected framework.
const minRecoveryWait = time.Minute

// recoverFramework loads a framework that an earlier leader admitted. The framework may resubscribe until its failover
// timeout expires.
//
// A leader change must not kill tasks, and a framework may have failed to resubscribe only because there was no leader.
// The framework's deadline is therefore extended to ResubscribeTimeout (10 minutes by default) from now.
//
// The extension is normally granted only once, because frequent leader changes would otherwise keep the framework alive
// forever. It is granted again if the deadline passed long ago, which means that the cluster had no leader for a long
// time.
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
		m.SetFrameworkState(f, cluster.FrameworkAwaited)
		f.Deadline = m.After(m.Config.GatewayGrace, func() { m.StartFailoverTimeout(f) })
		return
	}
	m.SetFrameworkState(f, cluster.FrameworkRecovered)
	left := time.Unix(0, r.GetDeadline()).Sub(m.Now)
	if left < m.Config.ResubscribeTimeout && !r.GetExtended() || left < -minRecoveryWait-maxLeaderGap {
		m.ExtendDeadline(f)
		return
	}
	f.Deadline = m.After(max(left, min(minRecoveryWait, m.Config.ResubscribeTimeout)), func() { m.RemoveFramework(f) })
}

// recoverEndedFrameworks publishes the completed frameworks in the replicated state to the view.
func (m *Master) recoverEndedFrameworks() {
	for _, f := range m.Registry.CompletedFrameworks() {
		fact := &master.Response_GetFrameworks_Framework{
			FrameworkInfo: f.GetInfo(), Active: new(false), Connected: new(false), Recovered: new(false),
			// UnregisteredTime must be set, because it marks the framework as completed.
			UnregisteredTime: &mesos.TimeInfo{Nanoseconds: new(f.GetTime())},
		}
		m.Publish(view.FrameworkEvent(fact))
		m.Publish(view.FrameworkRemovedEvent(f.GetInfo().GetId().GetValue()))
	}
}
