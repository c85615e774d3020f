package link

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"muster/isolate/lib/backoff"
)

const (
	pacerBurst = 200 // writes that are not delayed; covers the messages of an ordinary request

	viewWriteInterval  = 20 * time.Millisecond
	agentWriteInterval = 50 * time.Millisecond
	minPacedAgents     = 100 // the leader of a smaller cluster has CPU time to spare
)

// Pacer batches the writes of busy links. Each message would otherwise cost both sides a system call and several
// wake-ups. After a burst of writes, the links that have messages write together, once per interval.
type Pacer struct {
	minLinks int32 // fewer links are not paced
	links    atomic.Int32

	mu      sync.Mutex
	limiter *rate.Limiter
	waiting []chan struct{} // not empty while a call of wakeWaiting is scheduled
}

// NewAgentPacer returns a Pacer for the links of all agents.
func NewAgentPacer() *Pacer {
	return &Pacer{minLinks: minPacedAgents, limiter: rate.NewLimiter(rate.Every(agentWriteInterval), pacerBurst)}
}

// newViewPacer returns a Pacer for one view link.
func newViewPacer() *Pacer {
	return &Pacer{limiter: rate.NewLimiter(rate.Every(viewWriteInterval), pacerBurst)}
}

// wake signals a link's writer, immediately or at the end of the interval.
func (p *Pacer) wake(writer chan struct{}) {
	if p.links.Load() < p.minLinks {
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
