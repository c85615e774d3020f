package accesslog

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/logs"
	"muster/node/netmap"
)

const (
	// batchDelay is how long a line waits for further ones. It must be shorter than the interval at which the CLI
	// follows a log, or lines from different nodes are printed out of order.
	batchDelay = 250 * time.Millisecond
	// minQueueSize applies to nodes with so many services that their shares of memoryBudget are tiny.
	minQueueSize = 16 << 10
	// maxIdleBuffers is the memory that a queue keeps while its service gets no requests.
	maxIdleBuffers = 4 << 10
)

var errSlowDisk = errors.New("the disk is too slow")

// Writer queues lines in memory, and writes them in batches. Its methods are safe for concurrent use.
type Writer struct {
	log   *slog.Logger
	store store // owned by Run
	drops dropCounter

	queues  atomic.Pointer[map[string]*queue] // by service ID
	nextMap atomic.Pointer[netmap.Map]        // not yet applied to the store

	wake   chan struct{} // there is work for Run
	urgent chan struct{} // a queue is half full
}

// queue holds the lines of a service that have not been written yet.
type queue struct {
	limit   atomic.Int64 // in bytes
	pending atomic.Bool  // lines is not empty

	spare   []byte // replaces lines during a write; owned by Run
	isLarge bool   // the two buffers exceed maxIdleBuffers; owned by Run

	mu      sync.Mutex
	lines   []byte
	dropped int64 // lines that the log does not account for yet
}

// NewWriter returns a Writer for the logs in dir, which is the result of Dir. It logs nothing until Update is called.
func NewWriter(dir string, log *slog.Logger) *Writer {
	w := &Writer{
		log: log, store: store{dir: dir, budget: diskBudget, rotator: logs.New(log)},
		drops: dropCounter{began: make(chan struct{}, 1)},
		wake:  make(chan struct{}, 1), urgent: make(chan struct{}, 1),
	}
	w.queues.Store(&map[string]*queue{})
	return w
}

// signal does not block, because c has a capacity of 1.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Update sets the services that have logs. It does no I/O. Calls must not overlap.
func (w *Writer) Update(m *netmap.Map) {
	var logged []*netmap.Service
	for _, s := range m.Services {
		if isLogged(s) {
			logged = append(logged, s)
		}
	}

	previous := *w.queues.Load()
	queues := make(map[string]*queue, len(logged))
	for service, share := range memoryBudget.divide(logged) {
		q := previous[service]
		if q == nil {
			q = &queue{}
		}
		q.limit.Store(max(share, minQueueSize))
		queues[service] = q
	}
	// Keep the last lines of a service that has lost its routes.
	for service, q := range previous {
		if queues[service] == nil && q.pending.Load() {
			queues[service] = q
		}
	}

	w.nextMap.Store(m) // first, so that flush knows the share of every queue that it sees
	w.queues.Store(&queues)
	signal(w.wake)
}

// Record adds a line to a service's log, or drops it if too many are waiting for the disk. It never waits for I/O.
func (w *Writer) Record(service string, e *Entry) {
	q := (*w.queues.Load())[service]
	if q == nil {
		return
	}
	limit := int(q.limit.Load())

	q.mu.Lock()
	defer q.mu.Unlock()
	before := len(q.lines)
	if before == 0 {
		q.pending.Store(true)
		signal(w.wake)
	}
	if before >= limit {
		q.dropped++
		w.drops.add(1, errSlowDisk)
		return
	}
	q.lines = e.appendLine(q.lines, time.Now()) // reading the clock under the lock keeps the lines in order
	if before < limit/2 && len(q.lines) >= limit/2 {
		signal(w.urgent)
	}
}

// Run writes the lines until ctx is done, and then the remaining ones. It blocks for as long as the disk does.
func (w *Writer) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-w.wake:
		case <-ctx.Done():
		}
		select {
		case <-time.After(batchDelay):
		case <-w.urgent:
		case <-ctx.Done():
		}
		w.flush()
	}
	w.flush() // the previous call may have begun before the last request
}

func (w *Writer) flush() {
	queues := *w.queues.Load()
	if m := w.nextMap.Swap(nil); m != nil {
		if err := w.store.reconcile(m); err != nil {
			w.log.Warn("failed to delete old access logs", "err", err)
		}
	}
	for service, q := range queues {
		switch {
		case q.pending.Load():
			w.flushQueue(service, q)
		case q.isLarge:
			q.releaseBuffers()
		}
		if q.isLarge {
			signal(w.wake) // the next round releases the buffers if the requests have stopped
		}
	}
}

func (q *queue) releaseBuffers() {
	q.spare = nil
	q.isLarge = false
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.lines) == 0 {
		q.lines = nil
	}
}

func (w *Writer) flushQueue(service string, q *queue) {
	q.mu.Lock()
	lines, dropped := q.lines, q.dropped
	q.lines = q.spare
	q.dropped = 0
	q.pending.Store(false)
	now := time.Now()
	q.mu.Unlock()
	q.isLarge = cap(lines)+cap(q.spare) > maxIdleBuffers
	q.spare = lines[:0] // Record does not get it before the next call

	if _, exists := w.store.shares[service]; !exists {
		return // the service has been deleted
	}
	requests := len(lines)
	if dropped > 0 {
		lines = appendDropped(lines, now, dropped)
	}
	n, err := w.store.write(service, lines)
	if n == len(lines) {
		return // if only the rotation has failed, the next batch retries and reports it
	}

	lost := int64(bytes.Count(lines[min(n, requests):requests], []byte("\n")))
	w.drops.add(lost, err)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.dropped += dropped + lost
}

// Problems describes the lines that were dropped recently. While it returns any, the caller must poll it.
func (w *Writer) Problems() []string { return w.drops.problems(time.Now()) }

// Degraded receives a value when Problems stops being empty.
func (w *Writer) Degraded() <-chan struct{} { return w.drops.began }
