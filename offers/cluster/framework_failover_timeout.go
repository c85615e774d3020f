package cluster

import (
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/registry"
)

// Disconnected starts a framework's failover timeout: when it is over the framework is
// removed. One that did not leave, but lost its gateway or its leader, has as long as an
// agent to come back: in Mesos a master that restarts ends no framework at all.
func (c *Cluster) Disconnected(f *Framework) {
	c.deactivate(f)
	c.Timers.Stop(f.Deadline)
	c.QueuedCalls.Refuse(f)
	if f.State == FrameworkAwaited {
		c.Enter(f, FrameworkRecovered)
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
		op.MissedSessionId = proto.String(f.BrokenSession)
	}
	c.removeAfter(f, timeout, op)
}

// ExtendDeadline gives a framework that was away when this leader began as long as one that lost its leader.
func (c *Cluster) ExtendDeadline(f *Framework) {
	c.removeAfter(f, c.Config.ResubscribeTimeout, &registry.FrameworkDisconnected{Extended: proto.Bool(true)})
}

// removeAfter sets a framework's deadline, here and by op in the registry.
func (c *Cluster) removeAfter(f *Framework, timeout time.Duration, op *registry.FrameworkDisconnected) {
	at := c.Now.Add(timeout)
	f.Deadline = c.Timers.Set(at, func() { c.RemoveFramework(f) })
	op.FrameworkId, op.Deadline = f.Info.GetId(), proto.Int64(at.UnixNano())
	deadline := f.Deadline
	c.ProposeWhile(func() bool { return c.Frameworks[f.ID] == f && f.Deadline == deadline },
		&registry.Op{Op: &registry.Op_FrameworkDisconnected{FrameworkDisconnected: op}})
	c.Dirty.Framework(f)
}

// maxDuration bounds what frameworks ask for, so that times can be added to it.
const maxDuration = 365 * 24 * time.Hour

func failoverTimeout(info *mesos.FrameworkInfo) time.Duration {
	return duration(info.GetFailoverTimeout())
}

// duration returns seconds as a Duration between 0 and a year.
func duration(s float64) time.Duration {
	switch {
	case math.IsNaN(s) || s <= 0:
		return 0
	case s >= maxDuration.Seconds():
		return maxDuration
	}
	return time.Duration(s * float64(time.Second))
}
