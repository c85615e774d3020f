package errorrate

import (
	"math"
	"slices"
	"time"
)

// intervalLength is the time within which both versions are assumed to work under the same conditions.
const intervalLength = 2 * time.Second

// Counts is a number of requests, and how many of them have failed.
type Counts struct{ Requests, Errors int }

func (c Counts) plus(other Counts) Counts {
	return Counts{c.Requests + other.Requests, c.Errors + other.Errors}
}

func (c Counts) minus(other Counts) Counts {
	return Counts{c.Requests - other.Requests, c.Errors - other.Errors}
}

// rate returns the share of errors, or 0 without requests.
func (c Counts) rate() float64 { return float64(c.Errors) / float64(max(c.Requests, 1)) }

type interval struct {
	start time.Time
	Counts
}

// series holds the intervals in which a version had requests, oldest first.
type series []interval

func (s series) add(now time.Time, c Counts) series {
	start := now.Truncate(intervalLength)
	if len(s) == 0 || !s[len(s)-1].start.Equal(start) {
		return append(s, interval{start, c})
	}
	s[len(s)-1].Counts = s[len(s)-1].plus(c)
	return s
}

func (s series) total() (sum Counts) {
	for _, i := range s {
		sum = sum.plus(i.Counts)
	}
	return sum
}

// halve merges each pair of intervals.
func (s series) halve() (merged series) {
	for pair := range slices.Chunk(s, 2) {
		merged = append(merged, interval{pair[0].start, pair.total()})
	}
	return merged
}

func (s series) errorsPerSecond() float64 {
	if len(s) == 0 {
		return 0
	}
	span := s[len(s)-1].start.Sub(s[0].start).Abs() + intervalLength
	return float64(s.total().Errors) / span.Seconds()
}

// endsWithRate reports whether the last intervals, however many, have the given error rate and more than one error.
func (s series) endsWithRate(rate float64) bool {
	var tail Counts
	for _, i := range slices.Backward(s) {
		tail = tail.plus(i.Counts)
		if tail.Errors > 1 && tail.rate() >= rate {
			return true
		}
	}
	return false
}

// changeEvidence returns the log-likelihood ratio for the claim that the errors began after the first requests, or
// ended before the last ones.
func (s series) changeEvidence() (evidence float64) {
	total := s.total()
	var head Counts
	for _, i := range s {
		head = head.plus(i.Counts)
		evidence = max(evidence, lowRateEvidence(head, total.rate()), lowRateEvidence(total.minus(head), total.rate()))
	}
	return evidence
}

// lowRateEvidence returns the log-likelihood ratio of a sample's own error rate against the given one. It returns 0
// unless the sample has less than half of that rate.
func lowRateEvidence(c Counts, rate float64) float64 {
	own := c.rate()
	if c.Requests == 0 || own >= rate/2 {
		return 0
	}
	evidence := float64(c.Requests-c.Errors) * math.Log((1-own)/(1-rate))
	if c.Errors > 0 {
		evidence += float64(c.Errors) * math.Log(own/rate)
	}
	return evidence
}

// oddsRatios are the alternatives to equal error rates. The small one suits an old version that has errors too.
var oddsRatios = [...]float64{3, 20}

// evidence holds, for each of oddsRatios, the logarithm of an e-value against equal error rates.
type evidence [len(oddsRatios)]float64

// evidenceOf compares two samples that were taken under the same conditions. If the versions are equal, each error
// falls on the new one with its share of the requests, whatever the error rate is. The expected e-value is then at most
// 1, because the binomial distribution bounds the moment-generating function of the hypergeometric one.
func evidenceOf(older, newer Counts) (e evidence) {
	both := older.plus(newer)
	share := float64(newer.Requests) / float64(max(both.Requests, 1))
	for n, odds := range oddsRatios {
		e[n] = float64(newer.Errors)*math.Log(odds) - float64(both.Errors)*math.Log(1-share+share*odds)
	}
	return e
}

// isSufficient reports whether the mean of the e-values has reached 10,000. By Ville's inequality, a running product of
// e-values for equal versions ever does so with a probability of at most 1 in 10,000, however often it is checked.
func (e evidence) isSufficient() bool {
	sum := 0.0
	for _, logarithm := range e {
		sum += math.Exp(logarithm)
	}
	return sum/float64(len(e)) >= 10_000
}
