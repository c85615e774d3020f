package offers

import (
	"google.golang.org/protobuf/proto"

	"muster/offers/acl"
	"muster/offers/capability"
	"muster/offers/core/cluster"
	"muster/offers/core/outbox"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/validate"
)

// subscribe handles a SUBSCRIBE call, or a gateway's announcement of an existing session. If the call is invalid,
// subscribe sends an ERROR event and closes the stream. It cannot return an error status, because the HTTP response has
// already started.
func (m *Master) subscribe(l *cluster.Connection, msg *protocol.Subscribe) {
	id := msg.GetSessionId()
	if id == "" {
		m.RejectSubscription(l, id, "Expecting 'session_id' to be present")
		return
	}
	if s := m.Sessions.Open[id]; s != nil {
		m.reattachSession(s, l, msg.GetPaced())
		m.reconcileSession(s, msg)
		m.processDeferredWork(s.Framework)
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
		m.RejectSubscription(l, id, "Failed to validate scheduler::Call: "+err.Error())
		return
	}
	call := msg.GetCall().GetSubscribe()
	info, wanted, err := m.validateSubscription(msg, call)
	if err != nil {
		m.RejectSubscription(l, id, err.Error())
		return
	}
	if info.GetId().GetValue() == "" {
		// An earlier leader admitted the framework, but failed before it sent SUBSCRIBED.
		if f := m.frameworkForSession(id); f != nil {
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

// validateSubscription validates and authorizes a SUBSCRIBE call, and returns its FrameworkInfo and offer preferences.
func (m *Master) validateSubscription(msg *protocol.Subscribe, call *scheduler.Call_Subscribe) (*mesos.FrameworkInfo, cluster.OfferPreferences, error) {
	info := call.GetFrameworkInfo()
	if p := msg.GetPrincipal(); p != "" {
		if info.Principal == nil {
			info = proto.CloneOf(info)
			info.Principal = new(p)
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
	info, err := m.confineFramework(info)
	if err != nil {
		return nil, cluster.OfferPreferences{}, err
	}
	w, err := m.preferencesOf(info, call.GetSuppressedRoles(), call.GetOfferConstraints())
	return info, w, err
}

// frameworkForSession returns the recovered framework whose stored session has the given ID, or nil.
func (m *Master) frameworkForSession(session string) *cluster.Framework {
	var first *cluster.Framework // two frameworks may have used the same session ID at different times
	for f := range m.ResumableSessions[session] {
		if f.Session == nil && f.Recovered() && (first == nil || f.ID < first.ID) {
			first = f
		}
	}
	return first
}

// newFrameworkID returns an unused framework ID. It checks for collisions because frameworks may subscribe with their
// own IDs.
func (m *Master) newFrameworkID() string {
	for {
		id := m.IDs.Framework()
		if m.Frameworks[id] == nil && !m.WasRemoved(id) {
			return id
		}
	}
}

// admit adds a new framework. The framework receives SUBSCRIBED after its admission has been committed to the
// replicated state.
func (m *Master) admit(l *cluster.Connection, msg *protocol.Subscribe, info *mesos.FrameworkInfo, w cluster.OfferPreferences) {
	if err := m.evictIdleFrameworks(info); err != nil {
		m.RejectSubscription(l, msg.GetSessionId(), err.Error())
		return
	}
	f := m.AddFramework(info)
	f.OfferPreferences = w
	s := m.Sessions.Add(l, msg, f)
	m.proposeAdmission(f, s.ID, true)
}

// proposeAdmission commits a framework to the replicated state and then establishes its session. The parameter greet
// selects whether SUBSCRIBED is sent. It is false if an earlier leader has already sent that event on the stream.
func (m *Master) proposeAdmission(f *cluster.Framework, session string, greet bool) {
	m.Propose(cluster.AdmitFramework(f.Info, session), func(err error) {
		// If the commit failed but agents have meanwhile reported tasks or executors of the framework, keep the
		// framework and retry.
		if err != nil && !cluster.IsPermanent(err) && len(m.AgentsOf(f)) > 0 {
			m.After(cluster.ProposalRetryDelay, func() { m.proposeAdmission(f, session, greet) })
			return
		}
		if err != nil {
			// Close the stream. Without an ERROR event, the framework can retry.
			m.UnlistFramework(f)
			m.QueuedCalls.Reject(f)
			if f.Session != nil {
				m.Sessions.Close(f.Session)
			}
			return
		}
		m.SetFrameworkState(f, cluster.FrameworkInactive)
		f.Registered = m.Now
		m.Allocator.AddFramework(m.Now, f.ID, f.Options())
		m.setRequests(f, f.Requests)
		if f.Session == nil {
			m.StartFailoverTimeout(f)
			return
		}
		if f.Session.ID != session { // the framework failed over during the admission
			m.storeFrameworkInfo(f)
			m.proposeConnected(f, f.Session, true)
			return
		}
		m.establishSession(f, greet)
	})
}

// resubscribe connects a known framework to a new stream. It closes the framework's old stream, if any, and discards
// the outstanding offers without sending RESCIND.
func (m *Master) resubscribe(l *cluster.Connection, msg *protocol.Subscribe, f *cluster.Framework, info *mesos.FrameworkInfo, w cluster.OfferPreferences) {
	session := msg.GetSessionId()
	info = preserveImmutable(f.Info, info)
	var err error
	if f.Group == "" { // otherwise any deployer of the group can take over, and confineFramework has checked the group
		err = validate.FrameworkUpdate(f.Info, info)
	}
	if err == nil {
		err = m.evictIdleFrameworks(info)
	}
	if err != nil {
		m.RejectSubscription(l, session, err.Error())
		return
	}
	f.Streams++
	if old := f.Session; old != nil {
		if old.Link != nil {
			m.SendToSession(old.Link.ID, old.ID, cluster.ErrorEvent("Framework failed over"))
		}
		m.Sessions.Close(old)
	}
	m.Timers.Stop(f.Deadline)
	f.Deadline = nil
	m.MarkResponsive(f) // the penalty for ignoring offers applied only to the previous scheduler instance
	for _, o := range f.SortedOffers() {
		m.DiscardOffer(o, nil)
	}
	for _, o := range m.InverseOffers.ForFramework(f) {
		m.InverseOffers.Take(o)
	}
	if !f.Admitted() { // the framework's admission is not committed yet, so the new stream waits for the commit
		f.SetInfo(info)
		f.OfferPreferences = w
		m.Sessions.Add(l, msg, f)
		return
	}
	m.Allocator.Suppress(f.ID, nil) // ends the previous instance's selection of agents; the update resumes offers
	m.updateFramework(f, info, w)
	m.setRequests(f, nil)
	m.storeFrameworkInfo(f)
	s := m.Sessions.Add(l, msg, f)
	m.proposeConnected(f, s, true)
}

// proposeConnected commits a framework's session ID to the replicated state and then establishes the session.
func (m *Master) proposeConnected(f *cluster.Framework, s *cluster.Session, greet bool) {
	op := &registry.Op{Op: &registry.Op_FrameworkConnected{FrameworkConnected: &registry.FrameworkConnected{
		FrameworkId: f.Info.GetId(), SessionId: new(s.ID),
	}}}
	m.Propose(op, func(err error) {
		if f.Session != s || m.Frameworks[f.ID] != f {
			return
		}
		if err != nil {
			m.Sessions.Close(s)
			m.StartFailoverTimeout(f)
			return
		}
		if !f.Recovered() {
			f.Reregistered = m.Now
		}
		m.establishSession(f, greet)
	})
}

// establishSession starts serving a framework's committed session. If greet is true, it first sends SUBSCRIBED.
func (m *Master) establishSession(f *cluster.Framework, greet bool) {
	s := f.Session
	m.ResumableSessions.Remove(f.ResumableSession, f)
	f.ResumableSession = s.ID
	if f.Recovered() {
		m.SetFrameworkState(f, cluster.FrameworkInactive)
	}
	s.Established, s.FromEarlierLeader = true, !greet
	if greet {
		s.Outbox.PutFirst(outbox.Item{Event: &scheduler.Event{
			Type: scheduler.Event_SUBSCRIBED.Enum(),
			Subscribed: &scheduler.Event_Subscribed{
				FrameworkId: f.Info.GetId(), MasterInfo: m.Config.Info,
				HeartbeatIntervalSeconds: new(m.Config.HeartbeatInterval.Seconds()),
			},
		}})
	}
	m.Sessions.Flush(s)
	m.Dirty.MarkFramework(f)
	m.activate(f)
	m.InheritUnresponsive(f)
	m.processDeferredWork(f)
	m.sendFrameworkInfo(f)
}

// withID returns info with the given framework ID. It copies info if the ID has to change.
func withID(info *mesos.FrameworkInfo, id string) *mesos.FrameworkInfo {
	if info.GetId().GetValue() == id {
		return info
	}
	c := proto.CloneOf(info)
	c.Id = cluster.FrameworkID(id)
	return c
}

// activate starts making offers to a framework, if its session is established and its gateway is connected.
func (m *Master) activate(f *cluster.Framework) {
	if f.Active() || !f.Subscribed() || f.Session.Link == nil {
		return
	}
	m.SetFrameworkState(f, cluster.FrameworkActive)
	f.RequestedOffersAt = m.Now
	m.Allocator.ActivateFramework(m.Now, f.ID)
	if f.Caps.Revocable {
		m.roles.noteRevocableDemand()
	}
	m.InverseOffers.ClearFilters(f)
}
