package services

import (
	"cmp"
	"strconv"
	"time"

	"muster/offers/mesos"
)

// StopTimeoutLabel overrides the grace period, in seconds, of a service that is scaled to zero. A running task keeps the
// taskKillGracePeriodSeconds that it was started with, so that field cannot do this.
const StopTimeoutLabel = "muster.compose.stop-timeout"

// killPolicy adds the StopTimeoutLabel to an instance's drainPolicy.
func (s *Scheduler) killPolicy(i *Instance) *mesos.KillPolicy {
	p := s.drainPolicy(i)
	if a := s.App(i.Service); a != nil && a.Instances == 0 && !a.CountIsManaged() {
		if n, err := strconv.ParseUint(a.Labels[StopTimeoutLabel], 10, 31); err == nil {
			p = cmp.Or(p, &mesos.KillPolicy{})
			p.GracePeriod = &mesos.DurationInfo{Nanoseconds: new(int64(n) * int64(time.Second))}
		}
	}
	return p
}
