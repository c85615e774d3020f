package cluster

import (
	"time"

	"muster/offers/lib/timers"
	"muster/offers/registry"
)

// A framework that lets an offer expire is ranked behind all other frameworks for a penalty period. The first period is
// initialPenaltyFactor times the offer timeout. This is long enough even if initialPenaltyFactor frameworks are
// unresponsive at the same time. Each further period is twice as long, up to maxPenalty.
const (
	initialPenaltyFactor = 16
	maxPenalty           = 24 * time.Hour
)

// unresponsiveness is the state of a framework that has let an offer expire. Until such a framework responds, it gets
// offers only after all other frameworks, and for only one agent at a time.
type unresponsiveness struct {
	Lasts time.Duration // length of the current or last penalty period; zero once the framework responds
	Over  *timers.Timer // runs during the penalty period
}

// MarkUnresponsive marks a framework as unresponsive after it has let an offer expire.
func (c *Cluster) MarkUnresponsive(f *Framework) {
	s := &f.Silence
	if s.Lasts == 0 {
		c.Allocator.SetSingleOffer(f.ID, true)
		c.storeUnresponsive(f, new(true))
	}
	if s.Over == nil {
		s.Lasts = min(max(2*s.Lasts, initialPenaltyFactor*c.Config.OfferTimeout), maxPenalty)
		c.Allocator.SetLowPriority(f.ID, true)
		s.Over = c.After(s.Lasts, func() {
			s.Over = nil
			c.Allocator.SetLowPriority(f.ID, false)
		})
	}
}

// InheritUnresponsive marks a framework as unresponsive if an earlier leader found it unresponsive during the current
// session.
func (c *Cluster) InheritUnresponsive(f *Framework) {
	if c.storedAsUnresponsive(f) && c.Config.OfferTimeout > 0 {
		c.MarkUnresponsive(f)
		// Backdate the timestamps, because the framework has already ignored offers for a full offer timeout under the
		// earlier leader.
		f.Ignoring, f.LastHeld = c.Now.Add(-c.Config.OfferTimeout), c.Now
	}
}

func (c *Cluster) storedAsUnresponsive(f *Framework) bool {
	return f.Session != nil && c.Registry.Framework(f.ID).GetSilentSessionId() == f.Session.ID
}

// OfferAnswered records that a framework has accepted or declined an offer. The offer must already be removed.
func (c *Cluster) OfferAnswered(f *Framework) {
	c.MarkResponsive(f)
	if f.Ignoring = (time.Time{}); len(f.Offers) > 0 {
		f.Ignoring = c.Now
	}
}

// MarkResponsive clears a framework's unresponsive state, so that it is ranked by its fair share again.
func (c *Cluster) MarkResponsive(f *Framework) {
	if f.Silence.Lasts > 0 || c.storedAsUnresponsive(f) {
		c.storeUnresponsive(f, nil)
	}
	c.Timers.Stop(f.Silence.Over)
	f.Silence = unresponsiveness{}
	c.Allocator.SetLowPriority(f.ID, false)
	c.Allocator.SetSingleOffer(f.ID, false)
}

// storeUnresponsive records in the replicated state whether a framework is unresponsive. The record keeps the next
// leader from offering the whole cluster to that framework. The write is best-effort. If it fails, the next leader
// finds out by itself that the framework is unresponsive.
func (c *Cluster) storeUnresponsive(f *Framework, silent *bool) {
	// Skip a disconnected or inactive framework, because the FrameworkConnected operation would also mark it as
	// connected.
	if !f.Active() || f.Session == nil || f.Session.Link == nil {
		return
	}
	c.Propose(&registry.Op{Op: &registry.Op_FrameworkConnected{FrameworkConnected: &registry.FrameworkConnected{
		FrameworkId: f.Info.GetId(), SessionId: new(f.Session.ID), Silent: silent,
	}}}, func(error) {})
}
