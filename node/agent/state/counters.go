package state

import (
	"sync/atomic"
	"time"

	"muster/offers/mesos"
)

// Counts are running totals since the agent started.
type Counts struct {
	Launches, LaunchFailures, DestroyFailures, Retries, Operations uint64
	// Updates counts status updates by state, including those of rejected tasks.
	Updates map[mesos.TaskState]uint64
	// ExecutorsTerminated counts terminated executors, including command tasks.
	ExecutorsTerminated uint64
	// MessagesDelivered counts framework messages to known executors, and MessagesDropped counts those to unknown
	// executors. InvalidUpdates counts the status updates from executors that were rejected.
	MessagesDelivered, MessagesDropped, InvalidUpdates uint64
	Recovery                                           time.Duration // duration of the recovery at startup
	DiskUnusable                                       bool          // the disk is full or failing, so no task can start
}

// Counters holds the agent's running totals in atomic variables. Counts is a snapshot of them.
type Counters struct {
	Launches, LaunchFailures, DestroyFailures, Retries, Operations          atomic.Uint64
	ExecutorsTerminated, MessagesDelivered, MessagesDropped, InvalidUpdates atomic.Uint64
	Recovery                                                                atomic.Int64 // nanoseconds
	DiskUnusable                                                            atomic.Bool
	states                                                                  [16]atomic.Uint64
}

// CountUpdate counts a status update.
func (c *Counters) CountUpdate(s mesos.TaskState) {
	if int(s) < len(c.states) {
		c.states[s].Add(1)
	}
}

// Read returns the current totals.
func (c *Counters) Read() Counts {
	out := Counts{
		Launches: c.Launches.Load(), LaunchFailures: c.LaunchFailures.Load(),
		DestroyFailures: c.DestroyFailures.Load(), Retries: c.Retries.Load(), Operations: c.Operations.Load(),
		ExecutorsTerminated: c.ExecutorsTerminated.Load(), MessagesDelivered: c.MessagesDelivered.Load(), MessagesDropped: c.MessagesDropped.Load(), InvalidUpdates: c.InvalidUpdates.Load(),
		Recovery: time.Duration(c.Recovery.Load()), DiskUnusable: c.DiskUnusable.Load(),
		Updates: make(map[mesos.TaskState]uint64),
	}
	for s := range c.states {
		if n := c.states[s].Load(); n > 0 {
			out.Updates[mesos.TaskState(s)] = n
		}
	}
	return out
}
