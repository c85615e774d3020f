package telemetry

import (
	"math/bits"
	"time"
)

// Usage is the resource usage of one container. It holds the latest sample, and the rates over the window that ends
// with that sample.
type Usage struct {
	Sample
	Rate    Rates
	Added   time.Time // when the measuring began; a restart of the container changes it
	MemPeak uint64    // the highest working set, including peaks between two samples
	Source  string    // name of the measurement source
	Final   bool      // the container was removed, so this is its last sample
	// Total is like Sample, but includes the containers that are or were split from this one. It is nil if there were
	// none.
	Total *Sample
}

// Rates holds per-second averages over a window. All fields are 0 until the window has two samples.
type Rates struct {
	Window     time.Duration // period that the rates cover; 0 if there is only one sample
	CPUs       float64       // average number of busy CPUs
	RunQueue   float64       // seconds per second spent waiting for a CPU, summed over all threads
	Throttled  float64       // seconds per second spent throttled by the container's own quota
	Switches   float64
	MinorFlt   float64
	MajorFlt   float64
	ReadBytes  float64
	WriteBytes float64
	RxBytes    float64
	TxBytes    float64

	// WaitP50 and WaitP99 are percentiles of the run-queue waits in the window. The waits are counted in power-of-two
	// buckets, so each percentile is rounded up to a bucket boundary. Both are 0 if no waits were recorded.
	WaitP50, WaitP99 time.Duration
}

// ratesOf computes the rates between the first and last samples of a window.
func ratesOf(first, last Sample) Rates {
	span := last.At.Sub(first.At)
	if span <= 0 {
		return Rates{}
	}
	secs := span.Seconds()
	count := func(from, to uint64) float64 { return float64(counterDelta(from, to)) / secs }
	spent := func(from, to time.Duration) float64 { return max(to-from, 0).Seconds() / secs }

	var waits [len(last.Delays)]uint64
	for i := range waits {
		waits[i] = counterDelta(first.Delays[i], last.Delays[i])
	}
	return Rates{
		Window:     span,
		CPUs:       spent(first.CPU, last.CPU),
		RunQueue:   spent(first.RunQueue, last.RunQueue),
		Throttled:  spent(first.Throttled, last.Throttled),
		Switches:   count(first.Switches, last.Switches),
		MinorFlt:   count(first.MinorFlt, last.MinorFlt),
		MajorFlt:   count(first.MajorFlt, last.MajorFlt),
		ReadBytes:  count(first.ReadBytes, last.ReadBytes),
		WriteBytes: count(first.WriteBytes, last.WriteBytes),
		RxBytes:    count(first.RxBytes, last.RxBytes),
		TxBytes:    count(first.TxBytes, last.TxBytes),
		WaitP50:    quantile(waits[:], .50),
		WaitP99:    quantile(waits[:], .99),
	}
}

// counterDelta returns the increase of a counter, or 0 if the counter was reset in between.
func counterDelta(from, to uint64) uint64 {
	if to < from {
		return 0
	}
	return to - from
}

// DelayBucket returns the index of the Sample.Delays bucket for a wait. Bucket 0 holds waits below 1 µs, bucket i holds
// waits in [2^(i-1), 2^i) µs, and the last bucket also holds all longer waits.
func DelayBucket(wait time.Duration) int {
	return min(bits.Len64(uint64(max(wait, 0)/time.Microsecond)), len(Sample{}.Delays)-1)
}

// quantile returns the upper bound of the bucket that contains the q-quantile.
func quantile(buckets []uint64, q float64) time.Duration {
	var total uint64
	for _, n := range buckets {
		total += n
	}
	if total == 0 {
		return 0
	}
	rank := q * float64(total)
	var seen uint64
	for i, n := range buckets {
		seen += n
		if n > 0 && float64(seen) >= rank {
			return time.Microsecond << i
		}
	}
	return time.Microsecond << (len(buckets) - 1)
}
