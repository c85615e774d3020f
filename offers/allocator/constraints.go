package allocator

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/constraints"
	"muster/offers/mesos"
)

// constraintSet is an offer constraint expression that at least one framework uses. Frameworks with equal expressions
// share one constraintSet. Each agent caches the expression's result in two bits, which stay valid until the agent
// changes.
type constraintSet struct {
	*constraints.Expression
	number int // position of this expression's result in agent.constraintCache
	users  int
}

// constraintSets holds all constraint expressions that are in use.
type constraintSets struct {
	by   map[string]*constraintSet // by Expression.Key
	next int
	free []int // released constraintSet numbers that can be reused
}

// Values of an entry in agent.constraintCache. Zero means that the expression has not been evaluated.
const (
	passes   = 1
	excluded = 2
)

// setConstraints replaces a client's offer constraints. A nil expression removes them.
func (a *Allocator) setConstraints(c *client, e *constraints.Expression) {
	if old := c.constraintSet; old != nil {
		if e != nil && old.Key == e.Key {
			return
		}
		c.constraintSet = nil
		if old.users--; old.users == 0 {
			a.removeConstraintSet(old)
		}
	}
	if e == nil {
		return
	}
	s := a.constraintSets.by[e.Key]
	if s == nil {
		s = a.constraintSets.add(e)
	}
	s.users++
	c.constraintSet = s
}

func (s *constraintSets) add(e *constraints.Expression) *constraintSet {
	n := &constraintSet{Expression: e, number: s.next}
	if last := len(s.free) - 1; last >= 0 {
		n.number, s.free = s.free[last], s.free[:last]
	} else {
		s.next++
	}
	if s.by == nil {
		s.by = map[string]*constraintSet{}
	}
	s.by[e.Key] = n
	return n
}

// removeConstraintSet deletes an expression that no client uses, and clears its cached results.
func (a *Allocator) removeConstraintSet(s *constraintSet) {
	delete(a.constraintSets.by, s.Key)
	a.constraintSets.free = append(a.constraintSets.free, s.number)
	word, shift := s.bits()
	for _, ag := range a.list {
		if word < len(ag.constraintCache) {
			ag.constraintCache[word] &^= 3 << shift
		}
	}
}

func (s *constraintSet) bits() (word int, shift uint) { return s.number / 32, uint(s.number%32) * 2 }

// excludes reports whether the constraints exclude the agent. The result work is the cost of the evaluation, and is
// zero if the outcome was cached.
func (s *constraintSet) excludes(ag *agent) (excludes bool, work int) {
	word, shift := s.bits()
	if word >= len(ag.constraintCache) {
		ag.constraintCache = append(ag.constraintCache, make([]uint64, word+1-len(ag.constraintCache))...)
	}
	known := ag.constraintCache[word] >> shift & 3
	if known == 0 {
		known, work = passes, s.Work
		if s.Excludes(ag.options.traits()) {
			known = excluded
		}
		ag.constraintCache[word] |= known << shift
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
