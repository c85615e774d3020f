package estimate

import "time"

// Prior is the usage per instance that a task's predecessors and siblings have had.
type Prior struct {
	Observed   time.Duration
	Mean, Peak Amounts
}

// Inherit gives a measured task the age and the peak of a prior, unless it has about as much history itself. If it
// returns true, the caller must predict again, because New no longer counts the task.
func (n *Node) Inherit(id string, p Prior) (inherited bool) {
	i, found := n.find(id)
	if !found {
		return false
	}
	t, age := n.tasks[i], int(min(p.Observed, PeakRetention)/n.cfg.Step)
	for k := range t.kinds {
		if u := &t.kinds[k]; u.count > 0 && u.limit > 0 && age > 2*u.age+1 {
			u.age = age
			u.past.push(p.Mean[k])
			u.week.push(p.Peak[k])
			u.sum = max(u.sum, p.Mean[k]*float64(u.count)) // a task that is starting uses less than it will
			t.inherited, inherited, n.totals[k] = true, true, nil
		}
	}
	return inherited
}

// WarmUpLeft returns how long the newest task is still assumed to use all of its CPUs.
func (n *Node) WarmUpLeft() time.Duration {
	steps := 0
	for u := range n.usages(CPU) {
		if u.limit > 0 {
			steps = max(steps, n.cfg.steps(n.cfg.Warm)-u.age)
		}
	}
	return time.Duration(steps) * n.cfg.Step
}
