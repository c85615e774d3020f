package offers

import (
	"maps"
	"time"

	"muster/offers/cluster"
	"muster/offers/resource"
)

// expire takes back an offer that was not answered in time. Who holds offers and uses
// nothing has the smallest share, so the others come first until he answers one, or for
// some time: he may only have been slow, and another be silent for longer. Alone he would have all of
// the cluster again: so he is offered one agent at a time until he answers, and who comes finds the rest
// free. To keep from him what he let expire was considered: an idle scheduler alone in its cluster would
// have no offer when it needs one. Less than an agent might never be enough for what he wants to run.
func (m *Master) expire(o *cluster.Offer) {
	f := o.Framework
	m.BeginSilence(f)
	if m.Rescind(o, nil); len(f.Offers) == 0 {
		f.Ignoring = time.Time{} // it has its time with the next one
	}
}

// While a framework that has asked for offers has none, one that answers nothing may hold its own for a tenth of the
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

// expireHoarded has all offers of silent frameworks expire early if another waits. One that is rationed loses its
// agent too, which may be the only one that fits: unless who waits has passed it over.
func (m *Master) expireHoarded() {
	asked := m.lastAskedInVain()
	if asked.IsZero() {
		return
	}
	since := m.Now.Add(-max(leastHold, m.Config.OfferTimeout/10))
	hoarded := map[string]*cluster.Offer{}
	for _, f := range m.Frameworks {
		silent := !f.Ignoring.After(since) && holdsSince(f, m.Now.Add(-hoardingEvery)) // a scheduler that is new has a moment
		if silent && (f.Silence.Lasts == 0 || holdsSince(f, asked)) {
			maps.Copy(hoarded, f.Offers)
		}
	}
	for _, o := range cluster.ByNumber(hoarded) {
		m.expire(o)
	}
}

// lastAskedInVain is when the last framework asked for offers that has none, and has had none that it could use; zero
// if none waits. Who has waited for a whole timeout lacks offers for another reason, such as its quota.
func (m *Master) lastAskedInVain() (last time.Time) {
	for _, f := range m.Frameworks {
		if f.Asked.After(last) && m.Now.Sub(f.Asked) < m.Config.OfferTimeout && len(f.Offers) == 0 &&
			f.Active() && f.Silence.Lasts == 0 && len(resource.RolesWithout(f.Roles, f.Suppressed)) > 0 {
			last = f.Asked
		}
	}
	return last
}

func holdsSince(f *cluster.Framework, since time.Time) bool {
	for _, o := range f.Offers {
		if !o.Made.After(since) {
			return true
		}
	}
	return false
}
