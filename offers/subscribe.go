package offers

import (
	"google.golang.org/protobuf/proto"

	"muster/offers/acl"
	"muster/offers/capability"
	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/outbox"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/validate"
)

// subscribe takes in a SUBSCRIBE call or a session announced again. What is wrong
// with a call is told as an ERROR event that ends its stream: its HTTP answer is
// already on the way.
func (m *Master) subscribe(l *cluster.Connection, msg *protocol.Subscribe) {
	id := msg.GetSessionId()
	if id == "" {
		m.RefuseStream(l, id, "Expecting 'session_id' to be present")
		return
	}
	if s := m.Sessions.Open[id]; s != nil {
		m.sessionBack(s, l, msg.GetPaced())
		m.reconcileSession(s, msg)
		m.resumed(s.Framework)
		return
	}
	if msg.GetResume() {
		m.resume(l, msg)
		return
	}
	err := validate.Call(msg.GetCall())
	if err == nil && msg.GetCall().GetType() != scheduler.Call_SUBSCRIBE {
		err = mesos.Error("Expecting 'type' to be SUBSCRIBE")
	}
	if err != nil {
		m.RefuseStream(l, id, "Failed to validate scheduler::Call: "+err.Error())
		return
	}
	call := msg.GetCall().GetSubscribe()
	info, wanted, err := m.subscription(msg, call)
	if err != nil {
		m.RefuseStream(l, id, err.Error())
		return
	}
	if info.GetId().GetValue() == "" {
		if f := m.expected(id); f != nil { // admitted by a leader that could not say so any more
			m.resubscribe(l, msg, f, withID(info, f.ID), wanted)
			return
		}
		m.admit(l, msg, withID(info, m.newFrameworkID()), wanted)
		return
	}
	if f := m.Frameworks[info.GetId().GetValue()]; f != nil {
		m.resubscribe(l, msg, f, info, wanted)
		return
	}
	m.admit(l, msg, info, wanted)
}

// subscription checks what a framework says of itself and wants.
func (m *Master) subscription(msg *protocol.Subscribe, call *scheduler.Call_Subscribe) (*mesos.FrameworkInfo, cluster.OfferPreferences, error) {
	info := call.GetFrameworkInfo()
	if p := msg.GetPrincipal(); p != "" {
		if info.Principal == nil {
			info = proto.CloneOf(info)
			info.Principal = proto.String(p)
		} else if info.GetPrincipal() != p {
			return nil, cluster.OfferPreferences{}, mesos.Errorf("Authenticated principal '%s' does not match principal '%s' set in `FrameworkInfo`",
				p, info.GetPrincipal())
		}
	}
	if err := m.validateFramework(info); err != nil {
		return nil, cluster.OfferPreferences{}, err
	}
	if err := m.Config.ACLs.Authorize(info.GetPrincipal(), acl.RegisterFrameworks, capability.Roles(info)...); err != nil {
		return nil, cluster.OfferPreferences{}, err
	}
	w, err := m.preferencesOf(info, call.GetSuppressedRoles(), call.GetOfferConstraints())
	return info, w, err
}

// expected returns the framework that the registry says has this session.
func (m *Master) expected(session string) *cluster.Framework {
	var first *cluster.Framework // two may have had one, one after the other
	for f := range m.ResumableSessions[session] {
		if f.Session == nil && f.Recovered() && (first == nil || f.ID < first.ID) {
			first = f
		}
	}
	return first
}

// newFrameworkID returns an ID that nobody has: frameworks may bring IDs of their own.
func (m *Master) newFrameworkID() string {
	for {
		id := m.IDs.Framework()
		if m.Frameworks[id] == nil && !m.WasRemoved(id) {
			return id
		}
	}
}

// admit brings in a framework that is not known. It hears SUBSCRIBED when the
// registry has it.
func (m *Master) admit(l *cluster.Connection, msg *protocol.Subscribe, info *mesos.FrameworkInfo, w cluster.OfferPreferences) {
	if err := m.evictIdleFrameworks(info); err != nil {
		m.RefuseStream(l, msg.GetSessionId(), err.Error())
		return
	}
	f := m.AddFramework(info)
	f.OfferPreferences = w
	s := m.Sessions.Add(l, msg, f)
	m.proposeAdmission(f, s.ID, true)
}

// proposeAdmission has the registry take in a framework; then its session begins,
// with SUBSCRIBED unless its stream had that from an earlier leader.
func (m *Master) proposeAdmission(f *cluster.Framework, session string, greet bool) {
	m.Propose(cluster.AdmitFramework(f.Info, session), func(err error) {
		if err != nil && !cluster.Final(err) && len(m.AgentsOf(f)) > 0 { // which have named it meanwhile
			m.After(cluster.RetryProposal, func() { m.proposeAdmission(f, session, greet) })
			return
		}
		if err != nil {
			// The stream ends without an ERROR: the framework may try again.
			delete(m.Frameworks, f.ID)
			m.QueuedCalls.Refuse(f)
			if f.Session != nil {
				m.Sessions.Close(f.Session)
			}
			return
		}
		m.Enter(f, cluster.FrameworkInactive)
		f.Registered = m.Now
		m.Allocator.AddFramework(m.Now, f.ID, f.Options())
		m.demand(f, f.Requests)
		if f.Session == nil {
			m.Disconnected(f)
			return
		}
		if f.Session.ID != session { // failed over while it was admitted
			m.remember(f)
			m.proposeConnected(f, f.Session, true)
			return
		}
		m.begin(f, greet)
	})
}

// resubscribe connects a known framework to a new stream. The old one, if any,
// ends; offers are taken back without a word.
func (m *Master) resubscribe(l *cluster.Connection, msg *protocol.Subscribe, f *cluster.Framework, info *mesos.FrameworkInfo, w cluster.OfferPreferences) {
	session := msg.GetSessionId()
	info = preserveImmutable(f.Info, info)
	err := validate.FrameworkUpdate(f.Info, info)
	if err == nil {
		err = m.evictIdleFrameworks(info)
	}
	if err != nil {
		m.RefuseStream(l, session, err.Error())
		return
	}
	f.Streams++
	if old := f.Session; old != nil {
		if old.Link != nil {
			m.ToSession(old.Link.ID, old.ID, cluster.ErrorEvent("Framework failed over"))
		}
		m.Sessions.Close(old)
	}
	m.Timers.Stop(f.Deadline)
	f.Deadline = nil
	m.EndSilence(f) // it was the other scheduler's
	for _, o := range f.SortedOffers() {
		m.Discard(o, nil)
	}
	for _, o := range m.Inverse.To(f) {
		m.Inverse.Take(o)
	}
	if !f.Admitted() { // still on its way into the registry: the new stream waits with it
		f.Set(info)
		f.OfferPreferences = w
		m.Sessions.Add(l, msg, f)
		return
	}
	m.updateFramework(f, info, w)
	m.demand(f, nil)
	m.remember(f)
	s := m.Sessions.Add(l, msg, f)
	m.proposeConnected(f, s, true)
}

// proposeConnected has the registry note which stream a framework has; then the
// session begins.
func (m *Master) proposeConnected(f *cluster.Framework, s *cluster.Session, greet bool) {
	op := &registry.Op{Op: &registry.Op_FrameworkConnected{FrameworkConnected: &registry.FrameworkConnected{
		FrameworkId: f.Info.GetId(), SessionId: proto.String(s.ID),
	}}}
	m.Propose(op, func(err error) {
		if f.Session != s || m.Frameworks[f.ID] != f {
			return
		}
		if err != nil {
			m.Sessions.Close(s)
			m.Disconnected(f)
			return
		}
		if !f.Recovered() {
			f.Reregistered = m.Now
		}
		m.begin(f, greet)
	})
}

// begin starts a session that the registry knows of.
func (m *Master) begin(f *cluster.Framework, greet bool) {
	s := f.Session
	m.ResumableSessions.Remove(f.ResumableSession, f)
	f.ResumableSession = s.ID
	if f.Recovered() {
		m.Enter(f, cluster.FrameworkInactive)
	}
	s.Established, s.FromEarlierLeader = true, !greet
	if greet {
		s.Outbox.PutFirst(outbox.Item{Event: &scheduler.Event{
			Type: scheduler.Event_SUBSCRIBED.Enum(),
			Subscribed: &scheduler.Event_Subscribed{
				FrameworkId: f.Info.GetId(), MasterInfo: m.Config.Info,
				HeartbeatIntervalSeconds: proto.Float64(m.Config.HeartbeatInterval.Seconds()),
			},
		}})
	}
	m.Sessions.Flush(s)
	m.Dirty.Framework(f)
	m.activate(f)
	m.InheritSilence(f)
	m.resumed(f)
	m.tellAgents(f)
}

// withID returns info with its ID set, as a copy when it was not.
func withID(info *mesos.FrameworkInfo, id string) *mesos.FrameworkInfo {
	if info.GetId().GetValue() == id {
		return info
	}
	c := proto.CloneOf(info)
	c.Id = cluster.FrameworkID(id)
	return c
}

// activate lets a framework be made offers, once it has a stream that is served.
func (m *Master) activate(f *cluster.Framework) {
	if f.Active() || !f.Subscribed() || f.Session.Link == nil {
		return
	}
	m.Enter(f, cluster.FrameworkActive)
	f.Asked = m.Now
	m.Allocator.ActivateFramework(m.Now, f.ID)
	m.Inverse.Forgive(f)
}
