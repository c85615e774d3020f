package agents

import (
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// A drain kills the tasks of ordinary frameworks immediately, as in Mesos. The built-in schedulers' tasks are spared
// until a deadline. The schedulers receive inverse offers in that time, and stop their own tasks once replacements
// are ready.
const (
	defaultDrainDeadline = 10 * time.Minute
	evacuationReminder   = 2 * time.Second // interval between inverse offers; repeated because a scheduler may subscribe late
)

// sendDrain tells an agent to kill its tasks, if it is draining. It is called again whenever the agent registers,
// because the agent may have missed the message.
func (m *Lifecycle) sendDrain(a *cluster.Agent) {
	m.Timers.Stop(a.Evacuation)
	info := m.Registry.Agent(a.ID).GetDrainInfo()
	if info == nil {
		return
	}
	config, spared := info.GetConfig(), m.sparedFrameworks(a)
	if len(spared) > 0 {
		config = proto.CloneOf(config)
		for _, f := range spared {
			config.SparedFrameworks = append(config.SparedFrameworks, f.Info.GetId())
		}
	}
	m.ToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Drain{Drain: &protocol.Drain{Config: config}}})
	if len(spared) > 0 {
		m.requestEvacuation(a, spared)
	}
}

// drainDeadline returns when a draining agent kills the built-in schedulers' tasks too.
func (m *Lifecycle) drainDeadline(a *cluster.Agent) time.Time {
	stored := m.Registry.Agent(a.ID)
	config, limit := stored.GetDrainInfo().GetConfig(), defaultDrainDeadline
	if d := config.GetDeadline(); d != nil {
		limit = time.Duration(d.GetNanoseconds())
	} else if g := config.GetMaxGracePeriod(); g != nil {
		limit = min(limit, time.Duration(g.GetNanoseconds()))
	}
	return time.Unix(0, stored.GetDrainStart()).Add(limit)
}

// sparedFrameworks returns the built-in frameworks whose tasks on a draining agent are not killed yet. It returns none
// after the drain deadline.
func (m *Lifecycle) sparedFrameworks(a *cluster.Agent) (spared []*cluster.Framework) {
	if !m.Now.Before(m.drainDeadline(a)) {
		return nil
	}
	for _, id := range a.Holders() {
		if f := m.Frameworks[id]; f != nil && f.BuiltIn() {
			spared = append(spared, f)
		}
	}
	return spared
}

// requestEvacuation asks frameworks to leave a draining agent, and repeats that until they have left or the deadline
// passes. The inverse offers list the agent's resources, which distinguishes them from those for maintenance.
func (m *Lifecycle) requestEvacuation(a *cluster.Agent, spared []*cluster.Framework) {
	deadline := m.drainDeadline(a)
	for _, f := range spared {
		id, _ := m.IDs.Offer()
		m.Event(f, &scheduler.Event{
			Type: scheduler.Event_INVERSE_OFFERS.Enum(),
			InverseOffers: &scheduler.Event_InverseOffers{InverseOffers: []*mesos.InverseOffer{{
				Id: cluster.OfferID(id), FrameworkId: f.Info.GetId(), AgentId: a.Info.GetId(),
				Unavailability: &mesos.Unavailability{Start: cluster.TimeInfo(deadline)},
				Resources:      a.Total.Proto(),
			}}},
		})
	}
	a.Evacuation = m.After(min(evacuationReminder, deadline.Sub(m.Now)), func() {
		if m.Agents[a.ID] != a || m.Registry.Agent(a.ID).GetDrainInfo().GetState() != mesos.DrainState_DRAINING {
			return
		}
		if spared := m.sparedFrameworks(a); len(spared) > 0 {
			m.requestEvacuation(a, spared)
		} else {
			m.sendDrain(a)
		}
	})
}
