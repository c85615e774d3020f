package master

import (
	"runtime"
	"runtime/metrics"
	"time"

	"muster/node/hugepages"
)

const (
	memoryOfAgent    = 20 << 10 // heap bytes for one agent with ten tasks, including garbage
	minPreallocation = 64 << 20 // smallest heap size, in bytes, for which ReserveHeap is worthwhile
	ballastLifetime  = time.Minute
)

// ReserveHeap prepares the Go heap for the given number of agents re-registering at the same time, as they do after a
// failover. It does two things for which Go has no setting:
//
// It backs the heap with huge pages. Otherwise 40,000 agents fault in 100,000 small pages. ReserveHeap allocates the
// memory, advises the kernel to use huge pages for it, and frees it untouched for the heap to reuse.
//
// It postpones garbage collection, since there is hardly any garbage. Otherwise the collector marks the whole heap each
// time it doubles. An untouched ballast uses no physical memory but counts toward the heap size, and it is kept until
// the agents have re-registered.
//
// ReserveHeap does nothing if the heap is already that large, as on a voter that is connected to all workers. The next
// collection is then far enough away, and forcing one would delay the failover by seconds.
//
// The benchmark row decide/reregister-40k shows the effect of both; see deploy/docs/benchmarks.md.
func ReserveHeap(agents int) {
	size := agents * memoryOfAgent
	if size < minPreallocation || uint64(size) <= liveHeap() {
		return
	}
	ballast := make([]byte, size)
	hugepages.Advise(make([]byte, size))
	runtime.GC()
	time.AfterFunc(ballastLifetime, func() { runtime.KeepAlive(ballast) })
}

// liveHeap returns the bytes that the last garbage collection found in use.
func liveHeap() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
