package offers

import (
	"maps"
	"time"

	"muster/offers/cluster"
	"muster/offers/resource"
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

// While a framework has asked for offers in vain, one that answers nothing may hold its own for a tenth of the
// timeout only, but for leastHold at least.
const (
	leastHold     = 30 * time.Second
	hoardingEvery = 5 * time.Second // that is looked at
)

func (m *Master) watchHoarding() {
	if m.hoarding == nil && len(m.Offers) > 0 && m.Config.OfferTimeout > leastHold {
		m.hoarding = m.After(hoardingEvery, func() {
			m.hoarding = nil
			m.expireHoarded()
			m.watchHoarding()
		})
	}
}

// expireHoarded has all offers of silent frameworks expire early if another waits. Those that are rationed already
// hold little; and who has waited for a whole timeout lacks offers for another reason, such as its quota.
func (m *Master) expireHoarded() {
	since := m.Now.Add(-max(leastHold, m.Config.OfferTimeout/10))
	waits, hoarded := false, map[string]*cluster.Offer{}
	for _, f := range m.Frameworks {
		switch {
		case len(f.Offers) == 0:
			wants := f.Active() && len(resource.RolesWithout(f.Roles, f.Suppressed)) > 0
			waits = waits || wants && m.Now.Sub(f.Asked) < m.Config.OfferTimeout
		case f.Silence.Lasts == 0 && !f.Silence.Ended.After(since) && holdsSince(f, since):
			maps.Copy(hoarded, f.Offers)
		}
	}
	if waits {
		for _, o := range cluster.ByNumber(hoarded) {
			m.expire(o)
		}
	}
}

func holdsSince(f *cluster.Framework, since time.Time) bool {
	for _, o := range f.Offers {
		if !o.Made.After(since) {
			return true
		}
	}
	return false
}
