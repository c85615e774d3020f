package offers

import (
	"time"

	"muster/offers/cluster"
)

// How long others come before a framework that does not answer: at first so many times as
// long as it may hold an offer, for as many may do the same; then twice as long each time.
const (
	firstSilence = 16
	maxSilence   = 24 * time.Hour
)

// expire takes back an offer that was not answered in time. Who holds offers and uses
// nothing has the smallest share, so the others come first until he answers one, or for
// some time: he may only have been slow, and another be silent for longer. Alone he would have all of
// the cluster again: so he is offered one agent at a time until he answers, and who comes finds the rest
// free. To keep from him what he let expire was considered: an idle scheduler alone in its cluster would
// have no offer when it needs one. Less than an agent might never be enough for what he wants to run.
func (m *Master) expire(o *cluster.Offer) {
	f := o.Framework
	if f.Silence.Lasts == 0 {
		m.Allocator.Ration(f.ID, true)
	}
	if s := &f.Silence; s.Over == nil {
		s.Lasts = min(max(2*s.Lasts, firstSilence*m.Config.OfferTimeout), maxSilence)
		m.Allocator.Mute(f.ID, true)
		s.Over = m.After(s.Lasts, func() {
			s.Over = nil
			m.Allocator.Mute(f.ID, false)
		})
	}
	m.Rescind(o, nil)
}
