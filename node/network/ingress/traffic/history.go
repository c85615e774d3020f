package traffic

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"
)

const (
	// Minutes is the length of a History, including the current minute.
	Minutes = 60
	// maxVersions limits the series of one route. A new version replaces the one with the oldest last request.
	maxVersions = 16
)

// minuteOf returns the number of a time's minute since the Unix epoch.
func minuteOf(t time.Time) int64 { return t.Unix() / 60 }

func startOf(minute int64) time.Time { return time.Unix(60*minute, 0).UTC() }

// Key identifies a series.
type Key struct {
	Service string `json:"service"`
	Route   string `json:"route"`
	Version int    `json:"version"` // 0 if the requests have reached no known instance
}

// Entry holds the requests of one series in one minute.
type Entry struct {
	Key
	Start time.Time `json:"start"`
	Counts
}

type series struct {
	total       Counts // since this History first counted the series; restored entries are not included
	first, last time.Time
	minutes     map[int64]*Counts
}

// History holds the requests of the last hour by series and minute. The zero value is empty.
// It is not safe for concurrent use.
type History struct {
	services map[string]map[Key]*series
}

// Add counts new requests.
func (h *History) Add(now time.Time, e Entry) { h.insert(now, e).total.Add(e.Counts) }

// Restore adds requests that an earlier leader has counted. They do not change the totals, in which Prometheus would
// see them as new.
func (h *History) Restore(now time.Time, e Entry) { h.insert(now, e) }

func (h *History) insert(now time.Time, e Entry) *series {
	if e.Start.After(now) {
		e.Start = now
	}
	s := h.services[e.Service][e.Key]
	if s == nil {
		s = h.addSeries(e.Key, e.Start)
	}
	if e.Start.Before(s.first) {
		s.first = e.Start
	}
	if e.Start.After(s.last) {
		s.last = e.Start
	}

	minute := minuteOf(e.Start)
	if s.minutes[minute] != nil {
		s.minutes[minute].Add(e.Counts)
		return s
	}
	s.minutes[minute] = new(e.Counts)
	s.expire(now)
	return s
}

func (h *History) addSeries(key Key, start time.Time) *series {
	if h.services == nil {
		h.services = map[string]map[Key]*series{}
	}
	if h.services[key.Service] == nil {
		h.services[key.Service] = map[Key]*series{}
	}
	all := h.services[key.Service]

	others := slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(k Key) bool { return k.Route != key.Route })
	if len(others) >= maxVersions {
		delete(all, slices.MinFunc(others, func(a, b Key) int {
			return cmp.Or(all[a].last.Compare(all[b].last), cmp.Compare(a.Version, b.Version))
		}))
	}
	all[key] = &series{first: start, last: start, minutes: map[int64]*Counts{}}
	return all[key]
}

// expire deletes the minutes outside the last hour. They can also lie in the future, after the clock was set back.
func (s *series) expire(now time.Time) {
	maps.DeleteFunc(s.minutes, func(minute int64, _ *Counts) bool { return !inLastHour(now, minute) })
}

func inLastHour(now time.Time, minute int64) bool {
	return minute > minuteOf(now)-Minutes && minute <= minuteOf(now)
}

// Prune deletes old minutes, and the series for which drop returns true. Idle means no request for an hour.
func (h *History) Prune(now time.Time, drop func(key Key, idle bool) bool) {
	for id, all := range h.services {
		maps.DeleteFunc(all, func(key Key, s *series) bool {
			s.expire(now)
			return drop(key, len(s.minutes) == 0)
		})
		if len(all) == 0 {
			delete(h.services, id)
		}
	}
}

// Delete deletes all series of a service.
func (h *History) Delete(service string) { delete(h.services, service) }

// Services returns the IDs of the services that have series.
func (h *History) Services() []string { return slices.Collect(maps.Keys(h.services)) }

// Totals iterates over the counters of all series.
func (h *History) Totals() iter.Seq2[Key, Counts] {
	return func(yield func(Key, Counts) bool) {
		for _, all := range h.services {
			for key, s := range all {
				if !yield(key, s.total) {
					return
				}
			}
		}
	}
}

// newestEntries returns up to limit entries, newest first.
func (h *History) newestEntries(now time.Time, limit int) (entries []Entry) {
	for minute := minuteOf(now); inLastHour(now, minute); minute-- {
		for _, all := range h.services {
			for key, s := range all {
				if s.minutes[minute] != nil && len(entries) < limit {
					entries = append(entries, Entry{key, later(startOf(minute), s.first), *s.minutes[minute]})
				}
			}
		}
	}
	return entries
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
