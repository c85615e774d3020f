package offers

import (
	"time"

	"muster/offers/cluster"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// Not every stream can go on as if nothing had happened, for some of what its framework should have
// heard nobody can tell any more. Then it ends, and the framework subscribes anew and reconciles, as
// in Mesos all do whenever the leader changes:
//   - It was to hear something while its gateway was away for too long.
//   - An agent that an earlier leader knew did not come back to this one, which knows tasks by their
//     agents alone: see closeInheritedStreams. That gateways remember which tasks run where was considered; it
//     takes 100 bytes for each task of the cluster, for the sake of one reconciliation.
//   - An agent was marked unreachable or gone just before this leader began: the one before may have
//     ended before it told of that. Of agents that were removed the registry keeps no trace to go by.

// resume connects a framework to a stream that an earlier leader, or this one
// before a link broke, has answered.
func (m *Master) resume(l *cluster.Connection, msg *protocol.Subscribe) {
	call := msg.GetCall().GetSubscribe()
	info := call.GetFrameworkInfo()
	id := info.GetId().GetValue()
	if id == "" {
		id = msg.GetCall().GetFrameworkId().GetValue()
	}
	f := m.Frameworks[id]
	switch {
	case m.WasRemoved(id):
		m.RefuseStream(l, msg.GetSessionId(), registry.ErrFrameworkRemoved.Error())
		return
	case f == nil:
		m.readmit(l, msg, id)
		return
	case f.BrokenSession == msg.GetSessionId():
		m.CloseStream(l.ID, f.BrokenSession) // without an ERROR, which would end the framework
		return
	case f.Session != nil || f.ResumableSession != "" && f.ResumableSession != msg.GetSessionId():
		m.RefuseStream(l, msg.GetSessionId(), "Framework failed over")
		return
	}
	w, err := m.compilePreferences(call.GetSuppressedRoles(), call.GetOfferConstraints())
	if err != nil { // this leader allows less than the one before
		m.RefuseStream(l, msg.GetSessionId(), err.Error())
		return
	}
	m.Timers.Stop(f.Deadline)
	f.Deadline = nil
	s := m.Sessions.Add(l, msg, f)
	if !f.Admitted() {
		return
	}
	f.OfferPreferences = w
	m.Allocator.UpdateFramework(m.Now, f.ID, f.Options())
	m.demand(f, msg.GetRequests())
	stored := m.Registry.Framework(f.ID)
	if stored.GetSessionId() == s.ID && stored.Deadline == nil {
		m.begin(f, false)
		return
	}
	m.proposeConnected(f, s, false)
}

// readmit takes in a framework whose stream is open although the registry does
// not know it.
func (m *Master) readmit(l *cluster.Connection, msg *protocol.Subscribe, id string) {
	call := msg.GetCall().GetSubscribe()
	info := call.GetFrameworkInfo()
	if info == nil || id == "" {
		m.RefuseStream(l, msg.GetSessionId(), "Expecting 'framework_info.id' to be present")
		return
	}
	info = withID(info, id)
	err := m.validateFramework(info)
	var w cluster.OfferPreferences
	if err == nil {
		w, err = m.preferencesOf(info, call.GetSuppressedRoles(), call.GetOfferConstraints())
	}
	if err != nil {
		m.RefuseStream(l, msg.GetSessionId(), err.Error())
		return
	}
	f := m.AddFramework(info)
	f.OfferPreferences, f.Requests, f.FromEarlierLeader = w, msg.GetRequests(), true
	m.Sessions.Add(l, msg, f)
	m.proposeAdmission(f, msg.GetSessionId(), false)
}

// resumed lets what waited for a framework's stream go on.
func (m *Master) resumed(f *cluster.Framework) {
	if !f.Subscribed() {
		return
	}
	for _, c := range m.QueuedCalls.Take(f) {
		m.call(c.Link, c.Msg)
	}
	m.answerPending(f)
}

// sessionBack takes a session up again over a link, and tells it what it missed.
func (m *Master) sessionBack(s *cluster.Session, l *cluster.Connection, paced bool) {
	if s.Link != nil && s.Link != l {
		m.SessionAway(s) // its gateway knows that the old link has ended
	}
	m.Timers.Stop(s.Grace)
	s.Grace = nil
	s.Link = l
	l.Sessions[s.ID] = s
	s.Outbox.Relink(paced)
	m.Sessions.Flush(s)
	m.activate(s.Framework)
}

// maxLeaderGap is for how long there may be no leader while most voters are there.
const maxLeaderGap = 15 * time.Second

// loseStreams lets no stream of an earlier leader go on, where that one may not have told of a
// loss. Frameworks subscribe anew and reconcile.
func (m *Master) loseStreams() {
	for _, f := range m.Frameworks {
		f.BrokenSession = f.ResumableSession
	}
}
