package workload

import (
	"cmp"
	"slices"
	"time"
)

// RetainedDays is the number of complete days that a History has in addition to the current one.
const RetainedDays = 14

// History holds the days on which a workload ran, oldest first.
type History []Day

// Add adds usage that h does not include yet.
func (h *History) Add(d Day) {
	i, found := h.find(d)
	if !found {
		*h = slices.Insert(*h, i, Day{})
	}
	(*h)[i].add(d)
	*h = slices.Delete(*h, 0, max(0, len(*h)-RetainedDays-1))
}

// Merge includes another version of one of h's days, and returns the usage that was new. Repeating it changes nothing.
func (h *History) Merge(d Day) (added Day) {
	if i, found := h.find(d); found {
		known := (*h)[i].sums()
		for n, sum := range d.sums() {
			*sum = max(0, *sum-*known[n])
		}
	}
	h.Add(d)
	return d
}

func (h History) find(d Day) (index int, found bool) {
	return slices.BinarySearchFunc(h, d.number(), func(d Day, n int64) int { return cmp.Compare(d.number(), n) })
}

// Retained returns a copy without the days that are invalid, have expired, or begin after tomorrow.
func (h History) Retained(now time.Time) History {
	today := now.Unix() / secondsPerDay
	return slices.DeleteFunc(slices.Clone(h), func(d Day) bool {
		return d.number() < today-RetainedDays || d.number() > today+1 || !d.Valid()
	})
}

// Summary is the total of a History.
type Summary struct {
	Day
	ObservedSeconds float64 `json:"observedSeconds"` // roughly the time during which any instance ran
}

// Summary adds up all days.
func (h History) Summary() (s Summary) {
	for _, d := range h {
		s.add(d)
		s.ObservedSeconds += min(d.Seconds, float64(d.To-d.From))
	}
	return s
}
