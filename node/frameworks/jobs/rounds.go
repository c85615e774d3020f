package jobs

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// Offers normally arrive one agent at a time. That is not enough to start all tasks of a run together, or to decide
// which agents to keep free for a run. While a role has such runs waiting, its offers are collected and used in rounds.
// Only one role collects at a time, so that two roles never each hold a part of what they need.

const (
	roundLength = time.Second // how long offers are collected
	roundPause  = time.Second // time between two rounds, in which other frameworks get the offers
)

// rounds is the state of the current round, or of the pause after it.
type rounds struct {
	role       string
	collecting bool
	extended   bool      // the round's first offers were exchanged
	until      time.Time // end of the round or the pause; zero if no role needs a round
	offers     []*mesos.Offer
}

// handleOffers uses, collects or declines each received offer.
func (s *Scheduler) handleOffers() {
	var immediate []*mesos.Offer
	for _, o := range s.offers {
		if s.rounds.collecting && o.GetAllocationInfo().GetRole() == s.rounds.role {
			s.rounds.offers = append(s.rounds.offers, o)
		} else {
			immediate = append(immediate, o)
		}
	}
	s.offers = nil
	if len(immediate) > 0 {
		s.placeRuns(placement.NewBatch(s.now, immediate, s.driver.Rand()), "")
	}
}

func (s *Scheduler) rescindOffer(id *mesos.OfferID) {
	rescinded := func(o *mesos.Offer) bool { return o.GetId().GetValue() == id.GetValue() }
	s.offers, s.rounds.offers = slices.DeleteFunc(s.offers, rescinded), slices.DeleteFunc(s.rounds.offers, rescinded)
}

// advanceRounds finishes the current round or starts the next one, if that is due.
func (s *Scheduler) advanceRounds() {
	r := &s.rounds
	// A deadline that is too far away means that the clock was set back.
	if left := r.until.Sub(s.now); left > 0 && left <= max(roundLength, roundPause) {
		return
	}
	if r.collecting {
		s.finishRound()
		return
	}
	roles := slices.DeleteFunc(slices.Sorted(maps.Keys(s.waiting.roles)), func(role string) bool {
		return !s.waiting.roles[role].needsRounds()
	})
	if len(roles) == 0 || !s.driver.Subscribed() {
		r.until = time.Time{}
		return
	}
	next := max(0, slices.IndexFunc(roles, func(role string) bool { return role > r.role }))
	r.role, r.collecting, r.until = roles[next], true, s.now.Add(roundLength)
	s.driver.Revive()
}

// finishRound uses the collected offers. If they are exchanged, the round continues once more.
func (s *Scheduler) finishRound() {
	s.handleOffers()
	s.advanceDirtyRuns()
	r, wasExtended := &s.rounds, s.rounds.extended
	s.placeRuns(placement.NewMergedBatch(s.now, r.offers, s.driver.Rand()), r.role)
	s.advanceDirtyRuns()
	if r.extended && !wasExtended {
		r.offers, r.until = nil, s.now.Add(roundLength)
		return
	}
	*r = rounds{role: r.role, until: s.now.Add(roundPause)}
	s.breakDeadlock()
	s.advanceDirtyRuns()
}
