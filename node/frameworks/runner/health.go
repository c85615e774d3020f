package runner

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/runner/driver"
)

// recentFailure is how long a scheduler is reported as failing after it has crashed and restarted.
const recentFailure = 5 * time.Minute

// Health describes a scheduler on the leader. It is available even while the scheduler cannot serve requests.
type Health struct {
	Name           string           `json:"name"`                     // name of the scheduler's store in the registry
	SubscribeError string           `json:"subscribeError,omitempty"` // why subscribing has failed
	Crashes        int              `json:"crashes"`                  // panics and failed starts in this leader's term
	LastCrash      string           `json:"lastCrash,omitempty"`
	LastCrashAt    time.Time        `json:"lastCrashAt,omitzero"`
	Failing        bool             `json:"failing"` // the scheduler cannot subscribe, or has crashed recently
	Quarantined    []driver.Problem `json:"quarantined"`
	Degraded       []driver.Problem `json:"degraded,omitempty"` // definitions that run with too few instances

	OpenDifferences int `json:"openDifferences,omitempty"` // unresolved after a recovery
}

// recoverable is implemented by a Core that compares a recovered state with the nodes.
type recoverable interface{ OpenDifferences() int }

// degradable is implemented by a Core whose definitions can be degraded.
type degradable interface{ Degraded() []driver.Problem }

// errCrashed marks a panic of the Core, or a failure to create it.
var errCrashed = errors.New("the scheduler crashed")

// Health returns the scheduler's current health. The result is empty unless this node is the leader.
func (r *Runner[C, E]) Health() Health {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.health
	h.Name, h.Quarantined = r.cfg.Store, append([]driver.Problem{}, h.Quarantined...)
	h.Failing = h.SubscribeError != "" || h.Crashes > 0 && time.Since(h.LastCrashAt) < recentFailure
	return h
}

func (r *Runner[C, E]) updateHealth(update func(h *Health)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	update(&r.health)
}

func (r *Runner[C, E]) recordCrash(err error) {
	r.updateHealth(func(h *Health) { h.Crashes, h.LastCrash, h.LastCrashAt = h.Crashes+1, err.Error(), time.Now() })
}

// recordProblems stores the Core's quarantined definitions, and logs each newly quarantined definition.
func (r *Runner[C, E]) recordProblems(problems []driver.Problem) {
	var before []driver.Problem
	r.updateHealth(func(h *Health) { before, h.Quarantined = h.Quarantined, problems })
	if slices.Equal(before, problems) {
		return
	}
	known := make(map[driver.Problem]bool, len(before))
	for _, p := range before {
		known[p] = true
	}
	for _, p := range problems {
		if !known[p] {
			r.cfg.Log.Warn("definition quarantined", "store", r.cfg.Store, "id", p.ID, "reason", p.Reason)
		}
	}
}

func crashed(cause any) error { return fmt.Errorf("%w: %v", errCrashed, cause) }
