package metrics

import (
	"slices"
	"time"
)

// stats is a snapshot of a Timer. The count and the sum cover all observations. The percentiles cover only the recent
// observations.
type stats struct {
	count  uint64
	sum    time.Duration
	last   time.Duration
	sorted []time.Duration
}

func (t *Timer) stats() stats {
	t.mu.Lock()
	st := stats{t.count, t.sum, t.last, slices.Clone(t.recent)}
	t.mu.Unlock()
	slices.Sort(st.sorted)
	return st
}

var percentiles = []struct {
	name string
	q    float64
}{{"p50", .5}, {"p90", .9}, {"p95", .95}, {"p99", .99}, {"p999", .999}, {"p9999", .9999}}

// snapshot adds a timer's statistics to the map values, under the keys that Mesos uses. It adds nothing for an unused
// timer. Mesos: 3rdparty/libprocess/include/process/metrics/timer.hpp.
func (st stats) snapshot(name string, values map[string]float64) {
	if st.count == 0 {
		return
	}
	values[name] = ms(st.last)
	values[name+"/count"] = float64(st.count)
	values[name+"/min"] = ms(st.sorted[0])
	values[name+"/max"] = ms(st.sorted[len(st.sorted)-1])
	for _, p := range percentiles {
		values[name+"/"+p.name] = ms(st.quantile(p.q))
	}
}

// quantile returns the q-quantile, interpolating between the two nearest durations.
func (st stats) quantile(q float64) time.Duration {
	if len(st.sorted) == 0 {
		return 0
	}
	pos := q * float64(len(st.sorted)-1)
	i := int(pos)
	if i+1 == len(st.sorted) {
		return st.sorted[i]
	}
	lo, hi := st.sorted[i], st.sorted[i+1]
	return lo + time.Duration((pos-float64(i))*float64(hi-lo))
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
