package cluster

import (
	"math"
	"time"

	"muster/offers/mesos"
	"muster/offers/registry"
)

// StartFailoverTimeout starts a framework's failover timeout, after which the framework is removed.
//
// If the framework was disconnected by the loss of its gateway or leader, the timeout is at least ResubscribeTimeout.
// Frameworks expect this, because a master restart in Mesos never removes a framework.
func (c *Cluster) StartFailoverTimeout(f *Framework) {
	c.deactivate(f)
	c.Timers.Stop(f.Deadline)
	c.QueuedCalls.Reject(f)
	if f.State == FrameworkAwaited {
		c.SetFrameworkState(f, FrameworkRecovered)
	}
	f.DisconnectedAt = c.Now
	timeout := failoverTimeout(f.Info)
	if !f.closedByClient {
		timeout = max(timeout, c.Config.ResubscribeTimeout)
	}
	if timeout == 0 {
		c.RemoveFramework(f)
		return
	}
	op := &registry.FrameworkDisconnected{}
	if f.BrokenSession != "" {
		op.MissedSessionId = new(f.BrokenSession)
	}
	c.removeAfter(f, timeout, op)
}

// ExtendDeadline gives a framework ResubscribeTimeout to resubscribe, if it was already disconnected when this leader
// was elected.
func (c *Cluster) ExtendDeadline(f *Framework) {
	c.removeAfter(f, c.Config.ResubscribeTimeout, &registry.FrameworkDisconnected{Extended: new(true)})
}

// removeAfter schedules a framework's removal, and records the deadline in the replicated state by proposing op.
func (c *Cluster) removeAfter(f *Framework, timeout time.Duration, op *registry.FrameworkDisconnected) {
	at := c.Now.Add(timeout)
	f.Deadline = c.Timers.Schedule(at, func() { c.RemoveFramework(f) })
	op.FrameworkId, op.Deadline = f.Info.GetId(), new(at.UnixNano())
	deadline := f.Deadline
	c.ProposeWhile(func() bool { return c.Frameworks[f.ID] == f && f.Deadline == deadline },
		&registry.Op{Op: &registry.Op_FrameworkDisconnected{FrameworkDisconnected: op}})
	c.Dirty.MarkFramework(f)
}

// maxDuration caps durations that frameworks specify, so that adding them to a time cannot overflow.
const maxDuration = 365 * 24 * time.Hour

func failoverTimeout(info *mesos.FrameworkInfo) time.Duration {
	return duration(info.GetFailoverTimeout())
}

// duration converts seconds to a Duration, clamped to between 0 and maxDuration.
func duration(s float64) time.Duration {
	switch {
	case math.IsNaN(s) || s <= 0:
		return 0
	case s >= maxDuration.Seconds():
		return maxDuration
	}
	return time.Duration(s * float64(time.Second))
}
