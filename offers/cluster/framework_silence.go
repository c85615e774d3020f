package cluster

import (
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/registry"
	"muster/offers/timers"
)

// How long others come before a framework that does not answer: at first so many times as
// long as it may hold an offer, for as many may do the same; then twice as long each time.
const (
	firstSilence = 16
	maxSilence   = 24 * time.Hour
)

// silence is that a framework has let an offer expire: the others come first, and until
// it answers it is offered one agent at a time.
type silence struct {
	Lasts time.Duration // this one or the last, if no offer was answered since
	Over  *timers.Timer // armed while others come first
}

// BeginSilence takes in that a framework has let an offer expire.
func (c *Cluster) BeginSilence(f *Framework) {
	s := &f.Silence
	if s.Lasts == 0 {
		c.Allocator.Ration(f.ID, true)
		c.recordSilence(f, proto.Bool(true))
	}
	if s.Over == nil {
		s.Lasts = min(max(2*s.Lasts, firstSilence*c.Config.OfferTimeout), maxSilence)
		c.Allocator.Mute(f.ID, true)
		s.Over = c.After(s.Lasts, func() {
			s.Over = nil
			c.Allocator.Mute(f.ID, false)
		})
	}
}

// InheritSilence goes on with what the registry says of a framework's stream.
func (c *Cluster) InheritSilence(f *Framework) {
	if c.recordedSilent(f) && c.Config.OfferTimeout > 0 {
		c.BeginSilence(f)
		f.Ignoring, f.LastHeld = c.Now.Add(-c.Config.OfferTimeout), c.Now // it has had its time
	}
}

func (c *Cluster) recordedSilent(f *Framework) bool {
	return f.Session != nil && c.Registry.Framework(f.ID).GetSilentSessionId() == f.Session.ID
}

// OfferAnswered takes in that a framework has accepted or declined an offer, which it holds no more.
func (c *Cluster) OfferAnswered(f *Framework) {
	c.EndSilence(f)
	if f.Ignoring = (time.Time{}); len(f.Offers) > 0 {
		f.Ignoring = c.Now
	}
}

// EndSilence gives a framework the place again that its share gives it.
func (c *Cluster) EndSilence(f *Framework) {
	if f.Silence.Lasts > 0 || c.recordedSilent(f) {
		c.recordSilence(f, nil)
	}
	c.Timers.Stop(f.Silence.Over)
	f.Silence = silence{}
	c.Allocator.Mute(f.ID, false)
	c.Allocator.Ration(f.ID, false)
}

// recordSilence tells the next leader, which would offer all of the cluster to who is silent. Nothing waits
// for it: where it is lost, that leader finds out by itself.
func (c *Cluster) recordSilence(f *Framework, silent *bool) {
	if !f.Active() || f.Session == nil || f.Session.Link == nil { // it would count as connected
		return
	}
	c.Propose(&registry.Op{Op: &registry.Op_FrameworkConnected{FrameworkConnected: &registry.FrameworkConnected{
		FrameworkId: f.Info.GetId(), SessionId: proto.String(f.Session.ID), Silent: silent,
	}}}, func(error) {})
}
