package versus

import (
	"context"
	"math/rand/v2"
	"time"

	"muster/deploy/testbed"
)

// Series names a measured quantity.
type Series int

// The series of TaskStart, ShortTasks, Project, FirstUp and RollingUpdate.
const (
	Reported  Series = iota // milliseconds until a task is reported as running
	Connected               // milliseconds until its process has opened a connection
	Rate                    // finished tasks per second
	Up                      // seconds until a new project is healthy
	Scale                   // seconds until the additional replicas are healthy
	Update                  // seconds until all replicas are replaced and stable
)

// Result holds one sample per round of each series.
type Result struct {
	Muster, Other map[Series][]float64
	Version       string // of the other system
}

type sample map[Series]float64

// alternate measures muster, which is the first system, and the other one in the order ABBA. It discards round 0.
func alternate[S any](ctx context.Context, systems []S, rounds int, measure func(S) (sample, error)) (Result, error) {
	series := [2]map[Series][]float64{{}, {}}
	for round := range 1 + rounds {
		for turn := range systems {
			// The random pause keeps the turns from locking onto a system's periodic work.
			const pause = 200 * time.Millisecond
			if err := testbed.Pause(ctx, pause+rand.N(pause)); err != nil {
				return Result{}, err
			}
			side := (round + turn) % len(systems)
			values, err := measure(systems[side])
			if err != nil {
				return Result{}, err
			}
			for name, value := range values {
				if round > 0 {
					series[side][name] = append(series[side][name], value)
				}
			}
		}
	}
	return Result{Muster: series[0], Other: series[1]}, nil
}
