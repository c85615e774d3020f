package jobs

import (
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// Offers normally arrive one agent at a time. That is not enough to start all tasks of a run together, or to decide
// which agents to keep free for a run. While an owner has such runs waiting, its offers are used in rounds.
// Only one owner collects at a time, so that two never each hold a part of what they need.

const (
	roundLength = time.Second // how long offers are collected
	roundPause  = time.Second // time between two rounds, in which other frameworks get the offers
)

// rounds is the state of the current round, or of the pause after it.
type rounds struct {
	owner      owner
	collecting bool
	extended   bool      // the round's first offers were exchanged
	until      time.Time // end of the round or the pause; zero if no owner needs a round
	offers     []*mesos.Offer
}

// handleOffers uses, collects or declines each received offer.
func (s *Scheduler) handleOffers() {
	var immediate []*mesos.Offer
	for _, o := range s.offers {
		if s.rounds.collecting && o.Group == nil && o.GetAllocationInfo().GetRole() == s.rounds.owner.role {
			s.rounds.offers = append(s.rounds.offers, o)
		} else {
			immediate = append(immediate, o)
		}
	}
	s.offers = nil
	for _, offers := range placement.SplitByGroup(immediate) {
		s.placeRuns(placement.NewBatch(s.now, offers, s.driver.Rand()), nil)
		s.advanceDirtyRuns()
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
	var owners []owner
	for o, demand := range s.waiting.owners {
		if demand.needsRounds() {
			owners = append(owners, o)
		}
	}
	if len(owners) == 0 || !s.driver.Subscribed() {
		r.until = time.Time{}
		return
	}
	slices.SortFunc(owners, compareOwners)
	next := max(0, slices.IndexFunc(owners, func(o owner) bool { return compareOwners(o, r.owner) > 0 }))
	r.owner, r.collecting, r.until = owners[next], true, s.now.Add(roundLength)
	s.driver.Revive()
}

// finishRound uses the collected offers. If they are exchanged, the round continues once more.
func (s *Scheduler) finishRound() {
	s.handleOffers()
	s.advanceDirtyRuns()
	r, wasExtended := &s.rounds, s.rounds.extended
	s.placeRuns(placement.NewMergedBatch(s.now, r.offers, s.driver.Rand()), &r.owner)
	s.advanceDirtyRuns()
	if r.extended && !wasExtended {
		r.offers, r.until = nil, s.now.Add(roundLength)
		return
	}
	*r = rounds{owner: r.owner, until: s.now.Add(roundPause)}
}
