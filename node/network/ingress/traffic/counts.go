package traffic

import "time"

// Class is the outcome of a request: Canceled, or the first digit of its status.
type Class int

// The classes that have a special meaning.
const (
	Canceled    Class = 0 // the client left before there was a response
	ClientError Class = 4
	ServerError Class = 5
)

// ClassNames holds the name of each Class.
var ClassNames = [...]string{"canceled", "1xx", "2xx", "3xx", "4xx", "5xx"}

// ClassOf returns the class of a status. Statuses above 599 are invalid, and count as server errors.
func ClassOf(status int) Class { return min(Class(status/100), ServerError) }

// Bounds holds the inclusive upper bounds of the latency buckets. A further bucket holds the slower requests.
// Nodes exchange buckets by position, so a change needs a new field in Counts.
var Bounds = [...]time.Duration{
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond,
	50 * time.Millisecond, 100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second, 30 * time.Second,
}

// Counts describes a set of requests. Each request is in one class and in one latency bucket.
type Counts struct {
	Classes [len(ClassNames)]uint64 `json:"classes"`
	Latency [len(Bounds) + 1]uint64 `json:"latency"`
	Micros  uint64                  `json:"micros"` // sum of the latencies
}

// Observe counts one request.
func (c *Counts) Observe(class Class, latency time.Duration) {
	bucket := 0
	for bucket < len(Bounds) && latency > Bounds[bucket] {
		bucket++
	}
	c.Classes[class]++
	c.Latency[bucket]++
	c.Micros += uint64(max(latency, 0).Microseconds())
}

// Add adds other to c.
func (c *Counts) Add(other Counts) {
	for i, n := range other.Classes {
		c.Classes[i] += n
	}
	for i, n := range other.Latency {
		c.Latency[i] += n
	}
	c.Micros += other.Micros
}

// Requests returns the number of requests.
func (c Counts) Requests() (sum uint64) {
	for _, n := range c.Classes {
		sum += n
	}
	return sum
}

// maxCount is more than a node can serve in a minute. It keeps a report from overflowing the sums.
const maxCount = 1 << 30

// isValid reports whether a node can have counted c within a minute.
func (c Counts) isValid() bool {
	var timed, highest uint64
	for _, n := range c.Latency {
		timed += n
		highest = max(highest, n)
	}
	for _, n := range c.Classes {
		highest = max(highest, n)
	}
	const maxMicros = uint64(24 * time.Hour / time.Microsecond) // as the mean
	return highest <= maxCount && timed > 0 && timed == c.Requests() && c.Micros/timed <= maxMicros
}

// Quantile estimates a quantile of the latency, in seconds. Like Prometheus's histogram_quantile, it interpolates
// within a bucket, and returns at most the last bound.
func (c Counts) Quantile(q float64) float64 {
	rank := q * float64(c.Requests())
	if rank == 0 {
		return 0
	}

	lower := 0.0
	for i, bound := range Bounds {
		n := float64(c.Latency[i])
		if rank <= n {
			return lower + (bound.Seconds()-lower)*rank/n
		}
		rank -= n
		lower = bound.Seconds()
	}
	return lower
}
