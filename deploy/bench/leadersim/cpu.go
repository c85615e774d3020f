package leadersim

import (
	"time"

	"muster/offers"
)

// The CPU time of a whole leader process per event. DESIGN.md derives the values from runs of the rig.
const (
	heartbeatCost    = 1100 * time.Microsecond // includes all other work for an idle node
	handshakeCost    = 23 * time.Millisecond
	registrationCost = 6 * time.Millisecond
	messageCost      = 7 * time.Millisecond // a launch, or any other message from an agent
	unreachableCost  = 21 * time.Millisecond
)

// The limits of p2p/host and node/master.
const (
	maxHandshakes    = 64
	maxHandshakeWait = 15 * time.Second
	minInputLag      = time.Second
)

// cpuQueue does a leader's work in the order of arrival, at the speed of its cores. Without a budget, it takes no time.
type cpuQueue struct {
	*leader
	busyUntil  time.Time
	arrivals   []time.Time // of the queued inputs
	dialing    []dial      // connections that wait for a handshake; the master cannot see them
	handshakes int         // in progress
}

type dial struct {
	agent *agent
	since time.Time
}

func (c *cluster) hasBudget() bool { return c.cores > 0 }

// consume adds work, and returns how long it takes until that work is done.
func (q *cpuQueue) consume(cost time.Duration) time.Duration {
	if !q.hasBudget() {
		return 0
	}
	wait := max(0, q.busyUntil.Sub(q.now)) + time.Duration(float64(cost)/q.cores)
	q.busyUntil = q.now.Add(wait)
	q.load.Work += cost
	q.load.LongestWait = max(q.load.LongestWait, wait)
	return wait
}

// enqueue passes an agent's input to the master once the earlier work is done.
func (q *cpuQueue) enqueue(in offers.Input) {
	if !q.hasBudget() {
		q.input(in)
		return
	}
	q.arrivals = append(q.arrivals, q.now)
	q.schedule(q.consume(costOf(in)), func() {
		q.arrivals = q.arrivals[1:]
		q.input(in)
	})
}

func costOf(in offers.Input) time.Duration {
	switch in, isMessage := in.(offers.FromAgent); {
	case !isMessage:
		return 0
	case in.Message.GetHeartbeat() != nil:
		return heartbeatCost
	case in.Message.GetRegister() != nil:
		return registrationCost
	}
	return messageCost
}

// inputLag mirrors inbox.agentLag of node/master.
func (q *cpuQueue) inputLag() time.Duration {
	if len(q.arrivals) == 0 || q.now.Sub(q.arrivals[0]) < minInputLag {
		return 0
	}
	return q.now.Sub(q.arrivals[0])
}

// handshake opens an agent's link when its turn comes. An agent that has waited too long must dial again.
func (q *cpuQueue) handshake(a *agent) {
	if !q.hasBudget() {
		a.openLink()
		return
	}
	q.dialing = append(q.dialing, dial{a, q.now})
	q.admitHandshakes()
}

func (q *cpuQueue) admitHandshakes() {
	for q.handshakes < maxHandshakes && len(q.dialing) > 0 {
		d := q.dialing[0]
		if q.dialing = q.dialing[1:]; q.now.Sub(d.since) > maxHandshakeWait {
			d.agent.reconnect()
			continue
		}
		q.handshakes++
		q.schedule(q.consume(handshakeCost), func() {
			q.handshakes--
			d.agent.openLink()
			q.admitHandshakes()
		})
	}
}
