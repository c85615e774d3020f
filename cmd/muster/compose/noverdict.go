package compose

import (
	"cmp"
	"fmt"
	"time"

	"muster/node/frameworks/services/marathon"
)

const (
	// maxFailures is the number of failed containers after which a service counts as failed.
	maxFailures = 3
	// dependencyGrace is how long a service with dependencies may fail. Many exit until their database has started.
	dependencyGrace = 30 * time.Second
	// placementGrace is how long a service may be unplaceable. Nodes that have just started make their offers late.
	placementGrace = 10 * time.Second
)

// inferFailure replaces the leader's verdict where there is none: for an unchanged service that has become unhealthy
// or lost its node since its last deployment.
func (s *step) inferFailure(now time.Time, a *marathon.App) {
	s.unplaceableSince = cmp.Or(s.unplaceableSince, now)
	if a.Assessment.WaitReason != marathon.WaitUnplaceable {
		s.unplaceableSince = time.Time{}
	}

	since := func(t time.Time) time.Duration { return now.Sub(cmp.Or(t, now)) }
	awaitsDependencies := len(s.Needs) > 0 && since(s.firstFailure) < dependencyGrace
	switch {
	case since(s.unplaceableSince) >= placementGrace:
		s.fail(a.Assessment.WaitMessage, "")
	case s.failures >= maxFailures && s.runningSince.IsZero() && !awaitsDependencies:
		f := a.LastFailure
		s.fail(fmt.Sprintf("%s (on %s)", cmp.Or(f.Message, f.State), f.Host), f.TaskID)
	default:
		s.detectUnhealthy(now, a)
	}
}
