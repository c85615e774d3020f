package replay

import (
	"testing"
	"time"

	"muster/telemetry/estimate"
)

// When a task finishes, the revocable tasks that used its allocation are evicted, but this must not count as an
// overload. An overload occurs only when a task starts to use resources that were oversubscribed.
func TestFinishedTaskIsNotAnOverload(t *testing.T) {
	const begins, ends, steps = 20, 10, 30
	task := func(use func(step int) float32) *Task {
		series := make([]float32, steps)
		for i := range series {
			series[i] = use(i)
		}
		return &Task{Limit: estimate.Amounts{estimate.CPU: 4}, Used: [estimate.NumKinds][]float32{estimate.CPU: series}}
	}
	idle := task(func(int) float32 { return 0 })
	busy := task(func(step int) float32 { return float32(4 * min(step/begins, 1)) })
	w := &world{trace: &Trace{Step: 5 * time.Minute, Kinds: []estimate.Kind{estimate.CPU}}, steps: steps,
		machines: [][]run{{{id: "a", task: idle, to: ends}, {id: "b", task: busy, to: steps}}}}
	s := newShop(w, 0, estimate.Config{}, 1)
	for step := range steps {
		evicted := s.evicted
		s.step(step, estimate.Share{Fraction: .1}, true)
		if step == ends && (s.evicted == evicted || s.overloads.short > 0) {
			t.Errorf("a task's exit caused %d evictions and %v overloaded steps, want evictions but no overload",
				s.evicted-evicted, s.overloads.short)
		}
	}
	if s.overloads.short != 1 {
		t.Errorf("%v steps counted as overloaded, want 1", s.overloads.short)
	}
}
