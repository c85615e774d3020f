package cluster

import (
	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/validate"
)

// frameworkState is how a framework stands with this leader. How far its event stream is, its
// session knows.
type frameworkState uint8

const (
	frameworkAdmitting frameworkState = iota // on its way into the registry
	FrameworkAwaited                         // served by an earlier leader: its gateway should announce its session any moment
	FrameworkRecovered                       // known from the registry or from agents, and not heard of by this leader
	FrameworkInactive                        // heard of, and made no offers: its stream is away, or closed, or begins
	FrameworkActive                          // made offers
)

// Enter is the one place where a framework's state changes:
//
//	admitting ────────────────────→ inactive ←→ active
//	awaited ──→ recovered ─────────────↑
//	    └──────────────────────────────┘
//
// From any of them it may be removed.
func (c *Cluster) Enter(f *Framework, s frameworkState) {
	f.State = s
	c.Dirty.Framework(f)
}

func (f *Framework) Admitted() bool { return f.State != frameworkAdmitting }

func (f *Framework) Recovered() bool {
	return f.State == FrameworkAwaited || f.State == FrameworkRecovered
}

func (f *Framework) Active() bool { return f.State == FrameworkActive }

// AdoptFramework brings in a framework that only an agent remembers. Nobody has checked
// what the agent says: roles that cannot be are left out.
func (c *Cluster) AdoptFramework(info *mesos.FrameworkInfo) *Framework {
	info = validate.WithPossibleRoles(info)
	f := c.AddFramework(info)
	f.FromEarlierLeader = true
	c.Enter(f, FrameworkRecovered)
	f.Registered = c.Now
	c.Allocator.AddFramework(c.Now, f.ID, f.Options())
	f.Deadline = c.After(c.Config.GatewayGrace, func() { c.Disconnected(f) })
	c.ProposeSurely(AdmitFramework(info, ""), func() {})
	return f
}

func AdmitFramework(info *mesos.FrameworkInfo, session string) *registry.Op {
	return &registry.Op{Op: &registry.Op_AdmitFramework{AdmitFramework: &registry.AdmitFramework{
		Framework: info, Principal: proto.String(info.GetPrincipal()), SessionId: proto.String(session),
	}}}
}

// deactivate takes all offers back from a framework and makes it none.
func (c *Cluster) deactivate(f *Framework) {
	if !f.Active() {
		return
	}
	c.Enter(f, FrameworkInactive)
	f.Requests = nil
	for _, o := range f.SortedOffers() {
		c.Rescind(o, nil)
	}
	for _, o := range c.Inverse.To(f) {
		c.Inverse.rescind(o)
	}
	c.Inverse.Forgive(f)
	c.EndSilence(f)
	c.Allocator.DeactivateFramework(c.Now, f.ID)
}
