package errorrate

import (
	"slices"
	"time"
)

const (
	// historyLength is how much of the old version's traffic is kept, counted back from its last request.
	historyLength = time.Minute
	// maxGap is the longest time without traffic across which versions are compared.
	maxGap = 2 * time.Minute
	// maxIntervals limits the memory for a new version, which can be a canary for days.
	maxIntervals = 256

	// A new version is clearly worse if its error rate exceeds the old one's by both minFactor and minDifference.
	minFactor     = 2
	minDifference = 0.05

	// maxIntervalEvidence limits what one interval can prove. At least seven are needed, so a burst is not enough.
	maxIntervalEvidence = 1.5
	// changeThreshold is the changeEvidence from which errors do not count as steady.
	changeThreshold = 6

	// steadyTime is how long errors must be steady if they could have another cause than the version. outageTime
	// applies instead if they exceed outageRate, as in an outage of a dependency.
	steadyTime = time.Minute
	outageTime = 100 * time.Second
	outageRate = 0.5
	// minSteadyErrors is how many errors are needed to tell when they began.
	minSteadyErrors = 50

	// minOldRequests is the number of the old version's requests below which nothing is suspicious.
	minOldRequests = 30
	// minNewRequests is the number of the new version's requests below which any error is suspicious.
	minNewRequests = 40
	// Errors have ended after both recoveryRequests and recoveryTime without one.
	recoveryRequests = 50
	recoveryTime     = 5 * time.Second
)

// IdleTime is how long a version must have no requests to count as not serving.
const IdleTime = 10 * time.Second

// State is the outcome of a comparison so far.
type State int

// The states of a Result.
const (
	Clear      State = iota // the new version is not worse, or there are too few requests to tell
	Suspicious              // more requests may prove that it is worse
	Worse
)

// Result is the outcome of a comparison. The other fields are set only if State is Worse.
type Result struct {
	State    State
	Old, New Counts
	// Sequential means that the old version's requests preceded those of the new one.
	Sequential bool
}

// Monitor compares two versions on one route. Its size is bounded, and the zero value is ready to use.
type Monitor struct {
	history    series // of the old version
	lastReport time.Time
	comparison *comparison // nil until the new version has had a request
}

// comparison holds the traffic since the new version's first request.
type comparison struct {
	start, last  time.Time // of the new version's requests
	errorsBefore float64   // per second, before start
	oldErrors    int
	intervals    series // of the new version

	hadErrors     bool // including excused ones
	lastError     time.Time
	cleanRequests int // since lastError

	open       stratum
	concurrent concurrent
}

// A stratum holds the requests of both versions in one interval.
type stratum struct {
	start        time.Time
	older, newer Counts
}

// concurrent sums up the finished intervals in which both versions had requests.
type concurrent struct {
	older, newer   Counts
	expectedErrors float64 // of the new version, if it had the old one's error rate in each interval
	evidence       evidence
}

// AddOld records requests to the old version. Call it between updates too.
func (m *Monitor) AddOld(now time.Time, counts Counts) {
	m.lastReport = now
	isExpired := func(i interval) bool { return now.Sub(i.start).Abs() > historyLength }
	if len(m.history) > 0 && isExpired(m.history[0]) {
		m.history = slices.DeleteFunc(m.history, isExpired)
	}
	m.history = m.history.add(now, counts)

	if c := m.comparison; c != nil {
		c.advance(now)
		c.open.older = c.open.older.plus(counts)
		c.oldErrors += counts.Errors
	}
}

// touchComparison returns the comparison for a request to the new version. The first request starts it.
func (m *Monitor) touchComparison(now time.Time) *comparison {
	if m.comparison == nil {
		if now.Sub(m.lastReport) > maxGap {
			m.history = nil
		}
		m.comparison = &comparison{start: now, errorsBefore: m.history.errorsPerSecond()}
	}
	m.lastReport = now
	m.comparison.last = now
	return m.comparison
}

// AddExcusedErrors records that an instance of the new version had errors while it started or stopped. They prove
// nothing, but are a reason to wait for further requests.
func (m *Monitor) AddExcusedErrors(now time.Time) { m.touchComparison(now).hadErrors = true }

// AddNew records requests to the new version.
func (m *Monitor) AddNew(now time.Time, counts Counts) {
	c := m.touchComparison(now)
	c.advance(now)
	c.open.newer = c.open.newer.plus(counts)
	c.intervals = c.intervals.add(now, counts)
	if len(c.intervals) > maxIntervals {
		c.intervals = c.intervals.halve()
	}

	c.cleanRequests += counts.Requests
	if counts.Errors > 0 {
		c.hadErrors = true
		c.lastError = now
		c.cleanRequests = 0
	}
}

// Reset discards the new version's requests, and keeps those of the old one for the next comparison.
func (m *Monitor) Reset() { m.comparison = nil }

// advance finishes the open interval if it has ended.
func (c *comparison) advance(now time.Time) {
	start := now.Truncate(intervalLength)
	if start.Equal(c.open.start) {
		return
	}
	if c.open.older.Requests > 0 && c.open.newer.Requests > 0 {
		c.concurrent.add(c.open)
	}
	c.open = stratum{start: start}
}

func (c *concurrent) add(s stratum) {
	c.older = c.older.plus(s.older)
	c.newer = c.newer.plus(s.newer)
	c.expectedErrors += s.older.rate() * float64(s.newer.Requests)
	for n, logarithm := range evidenceOf(s.older, s.newer) {
		c.evidence[n] += min(logarithm, maxIntervalEvidence)
	}
}

func (c *concurrent) expectedRate() float64 {
	return c.expectedErrors / float64(max(c.newer.Requests, 1))
}

// Compare returns the outcome so far. It may be called any number of times. sticky means that each client stays with
// one instance, so that its errors affect only one version.
func (m *Monitor) Compare(now time.Time, sticky bool) Result {
	c := m.comparison
	if c == nil || len(m.history) == 0 {
		return Result{}
	}

	if c.isConcurrentlyWorse() && c.addsErrors() && (!sticky || c.failsSteadily()) {
		return Result{State: Worse, Old: c.concurrent.older, New: c.concurrent.newer}
	}
	if m.isSequentiallyWorse() && c.addsErrors() && c.failsSteadily() {
		return Result{State: Worse, Old: m.history.total(), New: c.intervals.total(), Sequential: true}
	}
	if m.isSuspicious(now) {
		return Result{State: Suspicious}
	}
	return Result{}
}

func isClearlyHigher(rate, reference float64) bool {
	return rate >= minFactor*reference && rate >= reference+minDifference
}

func (c *comparison) isConcurrentlyWorse() bool {
	both := &c.concurrent
	return both.evidence.isSufficient() && isClearlyHigher(both.newer.rate(), both.expectedRate())
}

// isSequentiallyWorse compares with the last minute of an old version that has stopped, and worked until then.
func (m *Monitor) isSequentiallyWorse() bool {
	older, newer := m.history.total(), m.comparison.intervals.total()
	if m.oldVersionServes() || m.history.endsWithRate(newer.rate()/minFactor) {
		return false
	}
	if both := m.comparison.concurrent; both.newer.Requests > 0 && both.newer.Errors == 0 {
		return false // the new version worked for as long as the old one served
	}
	return evidenceOf(older, newer).isSufficient() && isClearlyHigher(newer.rate(), older.rate())
}

func (m *Monitor) oldVersionServes() bool {
	return m.comparison.last.Sub(m.history[len(m.history)-1].start) < IdleTime
}

// addsErrors reports whether the route as a whole has more errors than before, by at least half of the new version's.
// Otherwise they have only moved, as when a client with bad requests loses its old instance.
func (c *comparison) addsErrors() bool {
	newErrors := float64(c.intervals.total().Errors)
	usual := c.errorsBefore * c.last.Sub(c.start).Seconds()
	return newErrors+float64(c.oldErrors)-usual >= newErrors/2
}

// failsSteadily reports whether the new version has had its errors from its first requests on, and for long enough.
func (c *comparison) failsSteadily() bool {
	total := c.intervals.total()
	required := steadyTime
	if total.rate() > outageRate {
		required = outageTime
	}
	if c.lastError.Sub(c.start) < required || total.Errors < minSteadyErrors {
		return false
	}
	return c.intervals.changeEvidence() < changeThreshold
}

// isSuspicious uses lower limits than a proof does, because the first estimates are imprecise.
func (m *Monitor) isSuspicious(now time.Time) bool {
	c, older := m.comparison, m.history.total()
	if older.Requests < minOldRequests || now.Sub(c.last) >= IdleTime {
		return false
	}
	newer := c.intervals.total()
	if c.hadErrors && newer.Requests < minNewRequests && older.rate() < minDifference {
		return true
	}
	if c.cleanRequests >= recoveryRequests && now.Sub(c.lastError) >= recoveryTime {
		return false
	}
	if !m.oldVersionServes() && c.intervals.changeEvidence() >= 2*changeThreshold { // no proof is possible any more
		return false
	}
	reference := max(older.rate(), c.concurrent.expectedRate())
	return newer.rate() >= 1.5*reference+minDifference/2
}
