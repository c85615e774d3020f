package client

import (
	"context"
	"net/url"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
)

// A prober counts ticks instead of reading the clock, so that time during which this process was suspended or starved
// is not held against the node.
const (
	ticksPerPatience = 5  // a tick is one second in the CLI
	pingTicks        = 2  // without data from the daemon, until it is pinged
	connectTicks     = 3  // without a packet from the machine, until its kernel is probed too
	unreachableTicks = 7  // without a packet from the machine, until all waiting requests are aborted
	frozenTicks      = 10 // without data from the daemon, until the calls that await a response are aborted
	probeTicks       = 30 // timeout of one probe
)

// prober decides whether one machine and its daemon are alive. See "Noticing a dead node" in DESIGN.md.
type prober struct {
	transport *probingTransport
	node      *url.URL
	address   string
	stop      context.CancelFunc
	requests  map[*probedRequest]struct{} // guarded by transport.mu

	activity   *peerActivity
	pongs      atomic.Uint64 // successful pings, which may have reached another machine of a DNS name
	pinging    atomic.Bool
	connecting atomic.Int32 // connection attempts in flight

	// The goroutine of run owns these.
	previous                    probeCounts
	machineSilent, daemonSilent int // ticks
}

// probeCounts is a sample of the signs of life.
type probeCounts struct{ reads, accepts, pongs uint64 }

func startProber(t *probingTransport, node *url.URL, address string) *prober {
	ctx, stop := context.WithCancel(context.Background())
	p := &prober{
		transport: t, node: node, address: address, stop: stop,
		requests: map[*probedRequest]struct{}{}, activity: t.dialer.activityOf(address),
	}
	p.previous = p.sample()
	go p.run(ctx)
	return p
}

func (p *prober) sample() probeCounts {
	return probeCounts{p.activity.reads.Load(), p.activity.accepts.Load(), p.pongs.Load()}
}

func (p *prober) run(ctx context.Context) {
	for backoff.Sleep(ctx, p.transport.tick) {
		waiting, acknowledged := p.sampleRequests()
		if len(waiting) == 0 {
			p.machineSilent, p.daemonSilent = 0, 0
			continue
		}
		p.countSilence(acknowledged)
		p.abortIfUnresponsive(waiting)
		p.sendProbes(ctx)
	}
}

// sampleRequests returns the waiting requests with their idle ticks. It also reports whether the machine has
// acknowledged more of any request's data, which is the only sign of life while an upload saturates a slow link.
func (p *prober) sampleRequests() (waiting map[*probedRequest]int, acknowledged bool) {
	p.transport.mu.Lock()
	defer p.transport.mu.Unlock()
	waiting = map[*probedRequest]int{}
	for r := range p.requests {
		r.idleTicks++
		if r.conn != nil {
			progress := p.transport.dialer.sendProgress(r.conn)
			if progress > r.progress {
				r.idleTicks = 0
				acknowledged = true
			}
			r.progress = progress
		}
		if r.isWaiting() {
			waiting[r] = r.idleTicks
		}
	}
	return waiting, acknowledged
}

func (p *prober) countSilence(acknowledged bool) {
	now := p.sample()
	received := now.reads != p.previous.reads

	p.daemonSilent++
	if received || now.pongs != p.previous.pongs {
		p.daemonSilent = 0
	}
	p.machineSilent++
	seesMachine := p.transport.dialer != nil
	if received || acknowledged || now.accepts != p.previous.accepts || !seesMachine {
		p.machineSilent = 0
	}
	p.previous = now
}

func (p *prober) abortIfUnresponsive(waiting map[*probedRequest]int) {
	tick := p.transport.tick
	roundTrip := int(time.Duration(p.activity.roundTrip.Load()) / tick)
	address := p.node.Scheme + "://" + p.node.Host

	if p.machineSilent >= unreachableTicks+roundTrip {
		p.transport.CloseIdleConnections() // the next request must not wait on one of them
		for r := range waiting {
			r.abort(&UnresponsiveError{Address: address, Silence: time.Duration(p.machineSilent) * tick})
		}
		return
	}

	// A transfer outlasts a stall of the daemon, because repeating it may be expensive or impossible.
	limit := frozenTicks + 4*roundTrip // a ping on a new connection takes three round trips
	for r, idle := range waiting {
		if r.awaitingHeader.Load() && !r.streamsBody && min(idle, p.daemonSilent) >= limit {
			r.abort(&UnresponsiveError{Address: address, Silence: time.Duration(limit) * tick, Reachable: true})
		}
	}
}

func (p *prober) sendProbes(ctx context.Context) {
	timeout := probeTicks * p.transport.tick
	if p.daemonSilent >= pingTicks && !p.pinging.Swap(true) {
		go func() {
			defer p.pinging.Store(false)
			if ping(ctx, p.transport.next, p.node, timeout) == nil {
				p.pongs.Add(1)
			}
		}()
	}

	// While an attempt is overdue, each tick starts another one. The responses then arrive one tick apart, however long
	// the queue of a saturated link is.
	overdue := p.connecting.Load() > 0 && p.daemonSilent > 0
	if p.machineSilent >= connectTicks || overdue {
		p.connecting.Add(1)
		go func() {
			defer p.connecting.Add(-1)
			if conn, err := p.transport.dialer.connectTCP(ctx, p.address, timeout); err == nil {
				_ = conn.Close() // nothing has been sent on it
			}
		}()
	}
}
