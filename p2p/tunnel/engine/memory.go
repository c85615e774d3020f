package engine

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// wireguard-go uses a 64 KB buffer for each packet, and its queues hold up to 1,024 batches. This file limits the
// number of packets in those queues, and returns the buffers to the kernel when the traffic has subsided.

const (
	maxInFlight = 512 // maximum number of queued packets in each direction
	// stallTimeout is how long to wait for a queued packet to complete once maxInFlight is reached. After the timeout,
	// the count of queued packets is reset, because WireGuard drops some packets without notice.
	stallTimeout = 5 * time.Millisecond

	releaseDelay   = 5 * time.Second
	releasePackets = 1024 // memory is released after this many packets, once fewer than this arrive in releaseDelay
)

// window limits the number of packets that WireGuard is processing in one direction.
type window struct {
	inFlight atomic.Int64
	total    atomic.Uint64
	progress chan struct{}
	busy     func() // called after every releasePackets packets
}

func (w *window) add(n int) {
	w.inFlight.Add(int64(n))
	if w.total.Add(uint64(n))%releasePackets == 0 {
		w.busy()
	}
}

func (w *window) done(n int) {
	left := w.inFlight.Add(-int64(n))
	if left < 0 {
		w.inFlight.CompareAndSwap(left, 0)
	}
	if left+int64(n) >= maxInFlight {
		select {
		case w.progress <- struct{}{}:
		default:
		}
	}
}

// wait blocks while WireGuard has too many packets queued. Further packets then queue in the kernel, where they use
// less memory.
func (w *window) wait() {
	for w.inFlight.Load() >= maxInFlight {
		select {
		case <-w.progress:
		case <-time.After(stallTimeout):
			w.inFlight.Store(0)
		}
	}
}

// memoryControl limits the memory for packet buffers and releases it when traffic subsides.
type memoryControl struct {
	inbound, outbound window
	wanted            chan struct{}

	mu      sync.Mutex
	readers []func() // callbacks that wake the packet readers, so that they release their buffers
}

func (m *memoryControl) init() {
	m.wanted = make(chan struct{}, 1)
	for _, w := range []*window{&m.inbound, &m.outbound} {
		w.progress, w.busy = make(chan struct{}, 1), m.scheduleRelease
	}
}

func (m *memoryControl) onRelease(interrupt func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.readers = append(m.readers, interrupt)
}

func (m *memoryControl) scheduleRelease() {
	select {
	case m.wanted <- struct{}{}:
	default:
	}
}

func (m *memoryControl) packets() uint64 { return m.inbound.total.Load() + m.outbound.total.Load() }

// releaseLoop releases memory after scheduleRelease has been called and the traffic has subsided.
func (m *memoryControl) releaseLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.wanted:
		}
		before := m.packets()
		select {
		case <-ctx.Done():
			return
		case <-time.After(releaseDelay):
		}
		if m.packets()-before >= releasePackets {
			m.scheduleRelease()
			continue
		}
		m.mu.Lock()
		for _, interrupt := range m.readers {
			interrupt()
		}
		m.mu.Unlock()
		runtime.GC() // collect twice, because a sync.Pool keeps its contents for one more cycle
		debug.FreeOSMemory()
	}
}

// discardPages returns the memory of empty packet buffers to the kernel. The buffers stay usable and read as zeros.
// Other objects are not affected, because the Go runtime gives each buffer its own 8 KB pages. This assumes that the
// kernel's pages are no larger than 8 KB.
func discardPages(bufs [][]byte) {
	for _, buf := range bufs {
		if len(buf) > 32<<10 && os.Getpagesize() <= 8<<10 {
			_ = unix.Madvise(buf, unix.MADV_DONTNEED) // only an optimization
		}
	}
}
