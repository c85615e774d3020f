package oversubscribe

import (
	"cmp"
	"time"

	"golang.org/x/sys/unix"

	"muster/telemetry/estimate"
	"muster/telemetry/qos"
)

// Config configures an Oversubscriber. Defaults are in brackets.
type Config struct {
	File      string           // file that persists usage history across restarts; required
	Workloads Workloads        // may be nil
	Off       bool             // disable oversubscription and QoS; usage is still recorded
	Estimator string           // name of the estimator, from estimate.Names [the first name]
	Estimate  estimate.Config  // the estimator's step, horizon, target and minimum task age
	Margin    *float64         // fraction of the node's total that is never oversubscribed [.05]
	MemShare  *float64         // fraction of the predicted unused memory to offer [.5]
	System    *float64         // CPUs assumed to be used outside tasks [measured]
	NoQoS     bool             // oversubscribe, but never throttle or evict revocable tasks
	QoS       qos.Config       // protection of non-revocable tasks
	Grow      time.Duration    // minimum time between increases of the revocable total [15s]
	Window    time.Duration    // QoS sampling interval while revocable tasks run [100ms]
	Now       func() time.Time // the wall clock; for tests

	Slept func() time.Duration // total time that the machine has been suspended; for tests
}

func (c Config) withDefaults() Config {
	c.Margin = cmp.Or(c.Margin, new(.05))
	c.MemShare = cmp.Or(c.MemShare, new(.5))
	c.Grow = cmp.Or(c.Grow, 15*time.Second)
	c.Window = cmp.Or(c.Window, 100*time.Millisecond)
	if c.Now == nil {
		// Round(0) strips the monotonic clock reading, so that Time.Sub compares wall clock times.
		c.Now = func() time.Time { return time.Now().Round(0) }
	}
	if c.Slept == nil {
		c.Slept = slept
	}
	return c
}

// slept returns how long the machine has been suspended: CLOCK_BOOTTIME minus CLOCK_MONOTONIC.
func slept() time.Duration {
	var awake, all unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &awake) != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &all) != nil {
		return 0
	}
	return time.Duration(all.Nano() - awake.Nano())
}

func (c Config) memoryHigh() float64 {
	if c.QoS.MemoryHigh > 0 {
		return c.QoS.MemoryHigh
	}
	return .70
}
