package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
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
		return fmt.Errorf("app '%s' %w", id, definition.ErrUnknown)
	case sv.App.IsGlobal():
		return &definition.StateError{Message: id + " is global, so it already has one instance on every matching node"}
	case sv.App.IsResident():
		return &definition.StateError{Message: id + " has persistent volumes, and rebalancing never moves them: " +
			"see `muster service move --help`"}
	case sv.problem != "":
		return &definition.StateError{Message: id + " is quarantined: " + sv.problem}
	case sv.deployment != nil:
		return &definition.StateError{Message: id + " is being deployed: rebalance it when the deployment has finished"}
	}
	sv.Rebalancing, sv.rebalancer = true, rebalancer{}
	sv.store()
	s.changed[id] = true
	s.Tick(now)
	return nil
}

// cancelFailedMoves keeps an instance where it is if its replacement has terminated, and stops rebalancing. It reports
// whether it changed anything.
func (u updater) cancelFailedMoves(c *census) (changed bool) {
	for _, i := range c.leaving {
		if i.MoveTo != "" && c.byIndex[i.Index].alive == 1 {
			i.MoveTo, u.Rebalancing, changed = "", false, true
			u.storeInstance(i)
			u.store()
		}
	}
	return changed
}

// advanceRebalance ends rebalancing when the instances are even, or when no node has offered room for a move.
func (u updater) advanceRebalance(c *census) {
	r := &u.rebalancer
	moving := len(c.leaving)+len(c.stopping) > 0 || slices.ContainsFunc(c.slots, func(sl *slot) bool {
		return sl.dormant != nil && sl.dormant.MoveTo != "" ||
			sl.current != nil && !sl.current.CutOff() && !u.ready(sl.current)
	})
	if moving != r.moving || r.since.IsZero() || r.since.After(u.now) {
		r.moving, r.since = moving, u.now
		u.driver.Revive()
	}
	deadline := r.since.Add(offerWait)
	if moving {
		deadline = r.since.Add(moveTimeout)
	}
	if u.now.Before(deadline) && (moving || u.mayMove() && !u.balanced(c)) {
		u.steady, u.recheck = false, driver.Earliest(u.recheck, deadline)
		return
	}
	u.Rebalancing = false
	u.store()
	u.changed[u.id] = true
}

// balanced reports whether no matching node has two instances more than another.
func (u updater) balanced(c *census) bool {
	counts, most := countByAgent(c.current), 0
	for _, n := range counts {
		most = max(most, n)
	}
	u.agentTable.Refresh()
	matches := u.launchMatcher(u.Active)
	return !slices.ContainsFunc(u.agentTable.List(), func(m agents.Member) bool {
		return m.State == agents.Active && counts[m.Agent]+2 <= most && matches(m.Node)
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

// moveCandidates returns the available instances in the order in which they leave the fullest nodes.
func (sv *Service) moveCandidates(c *census) (out []candidate) {
	heights := countByAgent(c.current)
	for _, i := range slices.SortedFunc(slices.Values(c.current), sv.compareValue) {
		if sv.coversStop(i) {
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
		if err := s.placer(now, sv, b).startMoves(); err != nil {
			sv.quarantine(err)
			s.changed[id] = true
		}
	}
}

func (p placer) startMoves() error {
	defer p.quarantineOnPanic()
	c := p.takeCensus(p.now)
	_, ceiling := bounds(p.Active)
	allowed, surge := ceiling-p.Active.Instances, ceiling > p.Active.Instances
	if !surge {
		allowed = p.newBudget(c).spare
	}
	counts, candidates := countByAgent(c.current), p.moveCandidates(c)
	r := p.request(p.Active, 0, false)
	// Fill the emptiest nodes first. An offer is dropped when it cannot take another instance.
	offers := slices.Clone(p.batch.Offers())
	for level := 0; len(offers) > 0 && len(candidates) > 0 && candidates[0].height >= level+2; level++ {
		var remaining []*placement.Offer
		for _, o := range offers {
			if counts[o.Node.Agent] > level {
				remaining = append(remaining, o)
				continue
			}
			at := p.chooseCandidate(r, o, candidates, level+2)
			if at < 0 || allowed <= 0 || !p.mayMove() {
				continue
			}
			i := candidates[at].Instance
			candidates = append(candidates[:at], candidates[at+1:]...)
			r.Remove(i.Agent, p.constraintValues(i))
			if surge {
				before := len(p.Instances)
				if err := p.launchOn(r, o, &slot{index: i.Index}); err != nil || len(p.Instances) == before {
					return err // nil if the launch must wait, as for the group's quota
				}
				remaining = append(remaining, o)
			} else {
				r.Add(o.Node.Agent, o.Node.ConstraintValues(p.Active.Constraints))
				p.kill(p.now, i)
			}
			counts[o.Node.Agent]++
			i.MoveTo, allowed = o.Node.Agent, allowed-1
			p.rebalancer.moves++
			p.storeInstance(i)
			p.changed[p.id] = true
		}
		offers = remaining
	}
	return nil
}

// chooseCandidate returns the position of the first candidate that may move to an offer's node, or -1.
func (p placer) chooseCandidate(r *placement.Request, o *placement.Offer, candidates []candidate, minHeight int) int {
	for at, c := range candidates[:min(len(candidates), maxCandidates)] {
		if c.height < minHeight {
			break
		}
		values := p.constraintValues(c.Instance)
		r.Remove(c.Agent, values)
		fits := p.batch.Fits(r, o)
		r.Add(c.Agent, values)
		if fits {
			return at
		}
	}
	return -1
}

// placeMoved restarts an instance that was stopped for a move, on the node that had offered room for it. It reports
// false if that node no longer does, so that the instance starts elsewhere.
func (p placer) placeMoved(sl *slot) (handled bool, err error) {
	if sl.dormant == nil || sl.dormant.MoveTo == "" || !p.Rebalancing || p.now.Sub(p.since) >= offerWait {
		return false, nil
	}
	for _, o := range p.batch.Offers() {
		if o.Node.Agent != sl.dormant.MoveTo || o.Role != p.Active.Role {
			continue
		}
		if r := p.request(p.Active, 0, false); p.batch.Fits(r, o) {
			return true, p.launchOn(r, o, sl)
		}
	}
	return true, nil
}
