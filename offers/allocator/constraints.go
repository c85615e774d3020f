package allocator

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/constraints"
	"muster/offers/mesos"
)

// constraintSet is an offer constraint expression that is in use. Clients with equal expressions share one. Each agent
// caches the result in two bits until the agent changes.
type screen struct {
	*constraints.Expression
	number int // index of its two bits in agent.constraintCache
	users  int
}

// constraintSets holds all constraint expressions that are in use.
type screens struct {
	by   map[string]*screen // by Expression.Key
	next int
	free []int // numbers below next that are not in use
}

// Values of an entry in agent.constraintCache. Zero means that the expression has not been evaluated.
const (
	passes   = 1
	excluded = 2
)

// setConstraints replaces a client's offer constraints. A nil expression removes them.
func (a *Allocator) setConstraints(c *client, e *constraints.Expression) {
	if old := c.screen; old != nil {
		if e != nil && old.Key == e.Key {
			return
		}
		c.screen = nil
		if old.users--; old.users == 0 {
			a.withdraw(old)
		}
	}
	if e == nil {
		return
	}
	s := a.screens.by[e.Key]
	if s == nil {
		s = a.screens.add(e)
	}
	s.users++
	c.screen = s
}

func (s *screens) add(e *constraints.Expression) *screen {
	n := &screen{Expression: e, number: s.next}
	if last := len(s.free) - 1; last >= 0 {
		n.number, s.free = s.free[last], s.free[:last]
	} else {
		s.next++
	}
	if s.by == nil {
		s.by = map[string]*screen{}
	}
	s.by[e.Key] = n
	return n
}

// removeConstraintSet deletes an expression that no client uses, and clears its cached results.
func (a *Allocator) withdraw(s *screen) {
	delete(a.screens.by, s.Key)
	a.screens.free = append(a.screens.free, s.number)
	word, shift := s.bits()
	for _, ag := range a.list {
		if word < len(ag.screened) {
			ag.screened[word] &^= 3 << shift
		}
	}
}

func (s *screen) bits() (word int, shift uint) { return s.number / 32, uint(s.number%32) * 2 }

// excludes reports whether the constraints exclude the agent. work is the cost of the evaluation, which is zero for a
// cached result.
func (s *screen) excludes(ag *agent) (excludes bool, work int) {
	word, shift := s.bits()
	if word >= len(ag.screened) {
		ag.screened = append(ag.screened, make([]uint64, word+1-len(ag.screened))...)
	}
	known := ag.screened[word] >> shift & 3
	if known == 0 {
		known, work = passes, s.Work
		if s.Excludes(ag.options.traits()) {
			known = excluded
		}
		ag.screened[word] |= known << shift
	}
	return known == excluded, work
}

// traits returns the agent properties that constraints can refer to.
func (o *AgentOptions) traits() *constraints.Agent {
	return &constraints.Agent{Hostname: o.Hostname, Attributes: o.Attributes, Domain: o.Domain}
}

// sameTraits reports whether a and b are equal in all properties that constraints can refer to.
func sameTraits(a, b *AgentOptions) bool {
	return a.Hostname == b.Hostname && proto.Equal(a.Domain, b.Domain) &&
		slices.EqualFunc(a.Attributes, b.Attributes, func(x, y *mesos.Attribute) bool { return proto.Equal(x, y) })
}
