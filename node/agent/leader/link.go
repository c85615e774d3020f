package leader

import (
	"fmt"
	"log/slog"
	"time"

	"muster/node/agent/loop"
	"muster/node/agent/state"
	"muster/offers/protocol"
)

// Uplink sends messages to the current leader. Send must not block. If Send returns an error, the message was not sent,
// and the agent sends the same information again after it has reconnected.
type Uplink interface {
	Send(m *protocol.AgentToMaster) error
}

// Link is the agent's connection to the leader. Only the event loop may use it.
type Link struct {
	state.Link
	Stale bool // the offerable resources have changed since the registration was sent

	loop               *loop.Loop
	uplink             Uplink
	retryMin, retryMax time.Duration
	counts             *state.Counters
	log                *slog.Logger
	serial             uint64 // number of the current connection; timers from earlier connections are ignored
}

// New returns a disconnected link. Unacknowledged messages are resent with exponential backoff from retryMin to
// retryMax.
func New(l *loop.Loop, uplink Uplink, retryMin, retryMax time.Duration, counts *state.Counters, log *slog.Logger) *Link {
	return &Link{loop: l, uplink: uplink, retryMin: retryMin, retryMax: retryMax, counts: counts, log: log}
}

// Connect resets the link for a new connection.
func (l *Link) Connect() {
	l.Link, l.Stale = state.Link{Connected: true}, false
	l.serial++
}

// Disconnect marks the link as disconnected and disables its timers.
func (l *Link) Disconnect() {
	l.Connected, l.Registered = false, false
	l.serial++
}

// Send sends a message to the leader, and reports whether the connection accepted it. If a message is lost, the agent
// sends the information again after its next registration.
func (l *Link) Send(m *protocol.AgentToMaster) bool {
	if !l.Connected {
		return false
	}
	if err := l.uplink.Send(m); err != nil {
		l.log.Debug("failed to send message to the leader", "type", fmt.Sprintf("%T", m.GetMessage()), "err", err)
		return false
	}
	return true
}

// AfterFuncIfConnected calls f on the event loop after d, unless the connection has changed by then.
func (l *Link) AfterFuncIfConnected(d time.Duration, f func()) *time.Timer {
	serial := l.serial
	return l.loop.After(d, func() {
		if l.serial == serial {
			f()
		}
	})
}

// Delivery is the retry state of a message that must be acknowledged.
type Delivery struct {
	Acknowledged bool // the acknowledgement has arrived but is not checkpointed yet
	timer        *time.Timer
	delay        time.Duration // delay before the next retry
}

// Stop cancels the pending retry.
func (d *Delivery) Stop() {
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
}

// ResetBackoff resets the backoff to its minimum.
func (d *Delivery) ResetBackoff() { d.delay = 0 }

// BackedOff reports whether a message has been retried so often that its next retry may be minutes away.
func (l *Link) BackedOff(d *Delivery) bool { return d.delay > 2*l.retryMin }

// ScheduleRetry schedules the next retry of a message and doubles the retry delay. The retry calls send, unless the
// connection has changed by then.
func (l *Link) ScheduleRetry(d *Delivery, send func()) {
	if d.delay == 0 {
		d.delay = l.retryMin
	}
	delay := d.delay
	d.delay = min(2*delay, l.retryMax)
	d.Stop()
	d.timer = l.AfterFuncIfConnected(delay, func() {
		l.counts.Retries.Add(1)
		send()
	})
}
