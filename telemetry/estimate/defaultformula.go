package estimate

import (
	"math"
	"slices"
)

// Learned predicts what is used now and a part of what each task's highest use of a
// week lies above it; how large a part it learns from its own errors. It belongs to one
// node and may be asked at any time: the first prediction in a step is the one it learns from.
type Learned struct {
	target float64 // share of predictions that is to fall short
	step   int64   // of the latest prediction
	kinds  [Kinds]correction
	peers  Offsets
}

// What the formula is made of. DESIGN.md tells on which traces the constants were chosen.
const (
	// scale of the margin; the rarer a miss is to be, the wider the margin, by the fourth root.
	scale, rarity = 0.18, 0.25
	// together is how much of the tasks' highest common use of a day counts beside what each
	// does by itself.
	together = 0.5
	// halfKnown is after how many horizons a task is taken to have shown half of what it
	// may still do.
	halfKnown = 8
	// aim is which share of the target is aimed at. The target is the most that may fall short,
	// and much less would be paid for with what could be lent.
	aim = 0.9
)

// NewLearned has not learned anything of its node yet. The target is that of the node's Config.
func NewLearned(cfg Config) *Learned { return &Learned{target: aim * cfg.withDefaults().Target} }

func (l *Learned) Predict(n *Node) Amounts {
	fresh := n.step != l.step
	l.step = n.step
	if fresh {
		for k := range Kinds {
			l.learn(n, k)
		}
	}
	predicted := n.each(func(k Kind) float64 {
		now, rise := n.rise(k)
		return n.Cold(k) + now + l.margin(k)*rise
	})
	if fresh {
		for k := range Kinds {
			l.kinds[k].pending.add(n, k, predicted[k])
		}
	}
	return predicted
}

// margin is the part of the rise that is predicted.
func (l *Learned) margin(k Kind) float64 {
	return scale * math.Pow(l.target, -rarity) * math.Exp(l.offset(k))
}

// rise is what the warm tasks use now, and by how much more they have used. Tasks seldom
// rise at once, so their rises add up as independent ones do, by their squares; what they
// did at once within a day counts besides.
func (n *Node) rise(k Kind) (now, rise float64) {
	known := halfKnown * float64(n.cfg.steps(n.cfg.Horizon))
	squares := 0.0
	for u := range n.warm(k) {
		level := u.level()
		now += level
		more := max(0, u.highest(known)-level)
		squares += more * more
	}
	if past := n.past(k); len(past) > 0 {
		rise = together * max(0, slices.Max(past)-now)
	}
	return now, rise + math.Sqrt(squares)
}

// highest is the most that a task is taken to use. What it has not done in n horizons it may
// do in the next one by a chance of 1/(n+1): the younger it is, the nearer its highest use
// is taken to lie to its limit, half way after so many known steps.
func (u *usage) highest(known float64) float64 {
	seen := u.week.highest()
	return seen + max(0, u.limit-seen)*known/(known+float64(u.age))
}
