package proxy

import (
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/network/ingress/traffic"
)

// requestCounter counts the requests since the last call of take. Its keys come from the network map, so clients cannot
// add any.
type requestCounter struct {
	started chan struct{} // capacity 1; signaled by the first request after a take

	mu     sync.Mutex
	start  time.Time
	counts map[counterKey]*traffic.Counts
}

// counterKey is a traffic.Source whose route has not been concatenated, which would allocate.
type counterKey struct{ service, host, path, task string }

func newRequestCounter() *requestCounter { return &requestCounter{started: make(chan struct{}, 1)} }

// count counts an exchange that has ended. The latency ends at the response header, so that the lifetime of a stream or
// the speed of a client does not count.
func (c *requestCounter) count(x *exchange) {
	if x.route.service == "" {
		return
	}
	key := counterKey{service: x.route.service, host: x.route.Host, path: x.route.Path}
	if x.backend != nil {
		key.task = x.backend.task
	}
	class, answered := traffic.ClassOf(x.status), x.answered
	if x.wasCanceled() {
		class, answered = traffic.Canceled, time.Now()
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts == nil {
		c.counts = map[counterKey]*traffic.Counts{}
		c.start = time.Now()
		backoff.Wake(c.started)
	}
	counts := c.counts[key]
	if counts == nil {
		counts = &traffic.Counts{}
		c.counts[key] = counts
	}
	counts.Observe(class, answered.Sub(x.began))
}

// take returns the counts, and resets them.
func (c *requestCounter) take() traffic.Batch {
	c.mu.Lock()
	counts, start := c.counts, c.start
	c.counts = nil
	c.mu.Unlock()

	batch := traffic.Batch{Start: start}
	for key, n := range counts {
		source := traffic.Source{Service: key.service, Route: key.host + key.path, Task: key.task}
		batch.Rows = append(batch.Rows, traffic.Row{Source: source, Counts: *n})
	}
	return batch
}
