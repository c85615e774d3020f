package cluster

import (
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/validate"
)

// frameworkState is the lifecycle state of a framework on this leader. Session tracks the state of its event stream.
type frameworkState uint8

const (
	frameworkAdmitting frameworkState = iota // being added to the replicated state
	FrameworkAwaited                         // was connected to an earlier leader; its session should resume soon
	FrameworkRecovered                       // known from the replicated state or an agent, but has not contacted this leader
	FrameworkInactive                        // gets no offers because its stream is starting, disconnected or closed
	FrameworkActive                          // the framework receives offers
)

// SetFrameworkState sets a framework's state. All transitions go through it:
//
//	admitting ────────────────────→ inactive ←→ active
//	awaited ──→ recovered ─────────────↑
//	    └──────────────────────────────┘
//
// A framework can be removed in any state.
func (c *Cluster) SetFrameworkState(f *Framework, s frameworkState) {
	f.State = s
	c.Dirty.MarkFramework(f)
}

func (f *Framework) Admitted() bool { return f.State != frameworkAdmitting }

func (f *Framework) Recovered() bool {
	return f.State == FrameworkAwaited || f.State == FrameworkRecovered
}

func (f *Framework) Active() bool { return f.State == FrameworkActive }

// AdoptFramework adds a framework that is known only from an agent's registration. The agent's copy of the
// FrameworkInfo has not been validated, so AdoptFramework removes any invalid roles.
func (c *Cluster) AdoptFramework(info *mesos.FrameworkInfo) *Framework {
	info = validate.WithPossibleRoles(info)
	f := c.AddFramework(info)
	f.FromEarlierLeader = true
	c.SetFrameworkState(f, FrameworkRecovered)
	f.Registered = c.Now
	c.Allocator.AddFramework(c.Now, f.ID, f.Options())
	f.Deadline = c.After(c.Config.GatewayGrace, func() { c.StartFailoverTimeout(f) })
	c.ProposeWithRetry(AdmitFramework(info, ""), func() {})
	return f
}

// AdmitFramework returns the operation that stores a new framework.
func AdmitFramework(info *mesos.FrameworkInfo, session string) *registry.Op {
	admit := &registry.AdmitFramework{Framework: info, Principal: new(info.GetPrincipal()), SessionId: &session}
	return &registry.Op{Op: &registry.Op_AdmitFramework{AdmitFramework: admit}}
}

// deactivate rescinds all of a framework's offers and inverse offers, and stops making offers to the framework.
func (c *Cluster) deactivate(f *Framework) {
	if !f.Active() {
		return
	}
	c.SetFrameworkState(f, FrameworkInactive)
	f.Requests = nil
	for _, o := range f.SortedOffers() {
		c.RescindOffer(o, nil)
	}
	for _, o := range c.InverseOffers.ForFramework(f) {
		c.InverseOffers.rescind(o)
	}
	c.InverseOffers.ClearFilters(f)
	c.MarkResponsive(f)
	c.Allocator.DeactivateFramework(c.Now, f.ID)
}
