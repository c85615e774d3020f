package link

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"muster/isolate/lib/backoff"
)

const (
	// The number of writes that are not delayed.
	pacerBurst  = 200 // covers the leader's messages for an ordinary request
	uplinkBurst = 5   // covers the restart of one task

	viewWriteInterval  = 20 * time.Millisecond
	agentWriteInterval = 50 * time.Millisecond
	minPacedAgents     = 100 // the leader of a smaller cluster has CPU time to spare
)

// Pacer batches the writes of busy links. Each message would otherwise cost both sides a system call and several
// wake-ups. After a burst of writes, the links that have messages write together, once per interval.
type Pacer struct {
	isActive func() bool
	links    atomic.Int32 // open calls of ServePaced

	mu      sync.Mutex
	limiter *rate.Limiter
	waiting []chan struct{} // not empty while a call of wakeWaiting is scheduled
}

func newPacer(interval time.Duration, burst int, isActive func() bool) *Pacer {
	return &Pacer{isActive: isActive, limiter: rate.NewLimiter(rate.Every(interval), burst)}
}

// NewAgentPacer returns a Pacer for the leader's links to all agents.
func NewAgentPacer() *Pacer {
	p := newPacer(agentWriteInterval, pacerBurst, nil)
	p.isActive = func() bool { return p.links.Load() >= minPacedAgents }
	return p
}

// newUplinkPacer returns a Pacer for an agent's link to the leader.
func newUplinkPacer(locator LeaderLocator) *Pacer {
	return newPacer(agentWriteInterval, uplinkBurst, func() bool { return locator.Followers() >= minPacedAgents })
}

// newViewPacer returns a Pacer for one view link.
func newViewPacer() *Pacer {
	return newPacer(viewWriteInterval, pacerBurst, func() bool { return true })
}

// wake signals a link's writer, immediately or at the end of the interval.
func (p *Pacer) wake(writer chan struct{}) {
	if !p.isActive() {
		backoff.Wake(writer)
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiting) == 0 {
		delay := p.limiter.Reserve().Delay()
		if delay == 0 {
			backoff.Wake(writer)
			return
		}
		time.AfterFunc(delay, p.wakeWaiting)
	}
	p.waiting = append(p.waiting, writer)
}

func (p *Pacer) wakeWaiting() {
	p.mu.Lock()
	waiting := p.waiting
	p.waiting = nil
	p.mu.Unlock()
	for _, writer := range waiting {
		backoff.Wake(writer)
	}
}
