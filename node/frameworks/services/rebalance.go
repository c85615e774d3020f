package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// Rebalancing is driven by offers: an instance moves only when a node with at least two instances fewer has offered
// room for it. The move is a replacement like in an update, and has the same limits. Moves happen in rounds, and a
// round starts when the previous one has finished.

const (
	// offerWait covers one round of offers, including those of nodes whose last offer was declined.
	offerWait = 8 * time.Second
	// moveTimeout is how long rebalancing waits for a round, before it stops planning further moves.
	moveTimeout = 10 * time.Minute
	// maxCandidates is how many instances are tried for one offer. Constraints may allow only some of them to move.
	maxCandidates = 16
)

// rebalancer is the part of the state of rebalancing that is not stored.
type rebalancer struct {
	moving bool      // a round is in progress
	since  time.Time // when moving last changed
	moves  int
}

// mayMove limits the number of moves. Each move makes the distribution more even, so the limit is reached only if
// failing instances keep undoing the moves.
func (sv *Service) mayMove() bool { return sv.rebalancer.moves < 2*sv.Active.Instances }

// Rebalance starts to even out a service's instances over the nodes. Status.Rebalancing is true until it has finished.
func (s *Scheduler) Rebalance(now time.Time, id string) error {
	sv := s.services[id]
	switch {
	case sv == nil || sv.App == nil:
		return fmt.Errorf("app '%s' %w", id, ErrUnknown)
	case sv.App.IsGlobal():
		return &StateError{id + " is global, so it already has one instance on every matching node"}
	case sv.App.IsResident():
		return &StateError{id + " has persistent volumes, and rebalancing never moves them"}
	case sv.problem != "":
		return &StateError{id + " is quarantined: " + sv.problem}
	case sv.deployment != nil:
		return &StateError{id + " is being deployed: rebalance it when the deployment has finished"}
	}
	sv.Rebalancing, sv.rebalancer = true, rebalancer{}
	s.storeService(sv)
	s.changed[id] = true
	s.Tick(now)
	return nil
}

// cancelFailedMoves keeps an instance where it is if its replacement has terminated, and stops rebalancing. It reports
// whether it changed anything.
func (s *Scheduler) cancelFailedMoves(sv *Service, c *census) (changed bool) {
	for _, i := range c.leaving {
		if i.MoveTo != "" && c.byIndex[i.Index].alive == 1 {
			i.MoveTo, sv.Rebalancing, changed = "", false, true
			s.storeInstance(i)
			s.storeService(sv)
		}
	}
	return changed
}

// advanceRebalance ends rebalancing when the instances are even, or when no node has offered room for a move.
func (s *Scheduler) advanceRebalance(now time.Time, sv *Service, c *census) {
	r := &sv.rebalancer
	moving := len(c.leaving)+len(c.stopping) > 0 || slices.ContainsFunc(c.slots, func(sl *slot) bool {
		return sl.dormant != nil && sl.dormant.MoveTo != "" ||
			sl.current != nil && !sl.current.cutOff() && !sv.ready(sl.current)
	})
	if moving != r.moving || r.since.IsZero() || r.since.After(now) {
		r.moving, r.since = moving, now
		s.driver.Revive()
	}
	deadline := r.since.Add(offerWait)
	if moving {
		deadline = r.since.Add(moveTimeout)
	}
	if now.Before(deadline) && (moving || sv.mayMove() && !s.balanced(sv, c)) {
		sv.steady, sv.recheck = false, driver.Earliest(sv.recheck, deadline)
		return
	}
	sv.Rebalancing = false
	s.storeService(sv)
	s.changed[sv.id] = true
}

// balanced reports whether no matching node has two instances more than another.
func (s *Scheduler) balanced(sv *Service, c *census) bool {
	counts, most := countByAgent(c.current), 0
	for _, n := range counts {
		most = max(most, n)
	}
	s.refreshAgents()
	matches := placement.Matcher(sv.Active)
	return !slices.ContainsFunc(s.agentTable.list(), func(m member) bool {
		return m.state == agentActive && counts[m.Agent]+2 <= most && matches(m.Node)
	})
}

func countByAgent(instances []*Instance) map[string]int {
	counts := map[string]int{}
	for _, i := range instances {
		counts[i.Agent]++
	}
	return counts
}

// candidate is an instance that may move. The n-th instance on a node has the height n.
type candidate struct {
	*Instance
	height int
}

// moveCandidates returns the ready instances in the order in which they leave the fullest nodes.
func (sv *Service) moveCandidates(c *census) (out []candidate) {
	heights := countByAgent(c.current)
	for _, i := range slices.SortedFunc(slices.Values(c.current), sv.compareValue) {
		if sv.ready(i) {
			out = append(out, candidate{i, heights[i.Agent]})
			heights[i.Agent]--
		}
	}
	slices.SortStableFunc(out, func(a, b candidate) int { return cmp.Compare(b.height, a.height) })
	return out
}

// placeMoves starts a round of moves for each rebalancing service that is ready for one.
func (s *Scheduler) placeMoves(now time.Time, b *placement.Batch) {
	for _, id := range slices.Sorted(maps.Keys(s.rebalancing)) {
		sv := s.services[id]
		if sv.rebalancer.moving || sv.starts() > 0 || s.changed[id] {
			continue
		}
		if err := s.startMoves(now, sv, b); err != nil {
			s.quarantine(sv, err)
			s.changed[id] = true
		}
	}
}

func (s *Scheduler) startMoves(now time.Time, sv *Service, b *placement.Batch) error {
	defer s.quarantineOnPanic(sv)
	c := sv.takeCensus(now)
	_, ceiling := bounds(sv.Active)
	allowed, surge := ceiling-sv.Active.Instances, ceiling > sv.Active.Instances
	if !surge {
		allowed = sv.newBudget(c).spare
	}
	counts, candidates := countByAgent(c.current), sv.moveCandidates(c)
	r := s.request(now, sv, sv.Active, 0, false)
	// Fill the emptiest nodes first. An offer is dropped when it cannot take another instance.
	offers := slices.Clone(b.Offers())
	for level := 0; len(offers) > 0 && len(candidates) > 0 && candidates[0].height >= level+2; level++ {
		var remaining []*placement.Offer
		for _, o := range offers {
			if counts[o.Node.Agent] > level {
				remaining = append(remaining, o)
				continue
			}
			at := s.chooseCandidate(sv, b, r, o, candidates, level+2)
			if at < 0 || allowed <= 0 || !sv.mayMove() {
				continue
			}
			i := candidates[at].Instance
			candidates = append(candidates[:at], candidates[at+1:]...)
			r.Remove(i.Agent, s.constraintValues(sv, i))
			if surge {
				before := len(sv.Instances)
				if err := s.launchOn(now, sv, b, r, o, &slot{index: i.Index}); err != nil || len(sv.Instances) == before {
					return err // nil if the launch must wait, as for the group's quota
				}
				remaining = append(remaining, o)
			} else {
				r.Add(o.Node.Agent, o.Node.ConstraintValues(sv.Active.Constraints))
				s.kill(now, i)
			}
			counts[o.Node.Agent]++
			i.MoveTo, allowed = o.Node.Agent, allowed-1
			sv.rebalancer.moves++
			s.storeInstance(i)
			s.changed[sv.id] = true
		}
		offers = remaining
	}
	return nil
}

// chooseCandidate returns the position of the first candidate that may move to an offer's node, or -1.
func (s *Scheduler) chooseCandidate(
	sv *Service, b *placement.Batch, r *placement.Request, o *placement.Offer, candidates []candidate, minHeight int,
) int {
	for at, c := range candidates[:min(len(candidates), maxCandidates)] {
		if c.height < minHeight {
			break
		}
		values := s.constraintValues(sv, c.Instance)
		r.Remove(c.Agent, values)
		fits := b.Fits(r, o)
		if r.Add(c.Agent, values); fits {
			return at
		}
	}
	return -1
}

// placeMoved restarts an instance that was stopped for a move, on the node that had offered room for it. It reports
// false if that node no longer does, so that the instance starts elsewhere.
func (s *Scheduler) placeMoved(now time.Time, sv *Service, sl *slot, b *placement.Batch) (handled bool, err error) {
	if sl.dormant == nil || sl.dormant.MoveTo == "" || !sv.Rebalancing || now.Sub(sv.since) >= offerWait {
		return false, nil
	}
	for _, o := range b.Offers() {
		if o.Node.Agent != sl.dormant.MoveTo || o.Role != sv.Active.Role {
			continue
		}
		if r := s.request(now, sv, sv.Active, 0, false); b.Fits(r, o) {
			return true, s.launchOn(now, sv, b, r, o, sl)
		}
	}
	return true, nil
}
