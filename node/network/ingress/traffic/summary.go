package traffic

import (
	"cmp"
	"slices"
	"time"
)

// SummaryPath is the route that returns the Summary of the service in the parameter "id".
const SummaryPath = "/muster/v1/services/requests"

// Summary describes a service's requests in the last hour. Its lists are empty if there were none.
type Summary struct {
	Routes []RouteSummary `json:"routes"` // by route, and then newest version first
	// History has the sum of all routes for each minute since the first request, oldest first.
	History []Point `json:"history"`
}

// Stats describes the requests of a period. Latencies are in seconds.
type Stats struct {
	Requests     uint64  `json:"requests"`
	ClientErrors uint64  `json:"clientErrors"`
	ServerErrors uint64  `json:"serverErrors"`
	Canceled     uint64  `json:"canceled"`
	P50          float64 `json:"p50"`
	P95          float64 `json:"p95"`
	P99          float64 `json:"p99"`
}

// RouteSummary describes the requests that one version has received through one route.
type RouteSummary struct {
	Route     string  `json:"route"`
	Version   int     `json:"version,omitempty"` // see Key.Version
	PerSecond float64 `json:"perSecond"`         // since the start of the previous minute
	Stats
}

// Point describes the requests of one minute.
type Point struct {
	Time      time.Time `json:"time"` // start of the minute
	PerSecond float64   `json:"perSecond"`
	Stats
}

// minPointAge is the age at which the current minute gets a Point. Reports arrive about a second late, so the rate of
// a younger minute would be too low.
const minPointAge = 15 * time.Second

// Summary returns the last hour of a service.
func (h *History) Summary(now time.Time, service string) Summary {
	out := Summary{Routes: []RouteSummary{}, History: []Point{}}
	current := minuteOf(now)
	sums := map[int64]Counts{}
	first, oldest := now, current

	for key, s := range h.services[service] {
		var hour, recent Counts
		for minute, counts := range s.minutes {
			if !inLastHour(now, minute) {
				continue
			}
			hour.Add(*counts)
			if minute >= current-1 {
				recent.Add(*counts)
			}
			sum := sums[minute]
			sum.Add(*counts)
			sums[minute] = sum
			oldest = min(oldest, minute)
		}
		if hour.Requests() == 0 {
			continue
		}
		rate := perSecond(recent, later(startOf(current-1), s.first), now)
		out.Routes = append(out.Routes, RouteSummary{key.Route, key.Version, rate, hour.stats()})
		if s.first.Before(first) {
			first = s.first
		}
	}
	if len(out.Routes) == 0 {
		return out
	}
	slices.SortFunc(out.Routes, func(a, b RouteSummary) int {
		return cmp.Or(cmp.Compare(a.Route, b.Route), cmp.Compare(b.Version, a.Version))
	})

	for minute := oldest; minute <= current; minute++ {
		start, end := startOf(minute), startOf(minute+1)
		if minute == current {
			end = now
		}
		if minute == oldest || end.Sub(start) >= minPointAge {
			rate := perSecond(sums[minute], later(start, first), end)
			out.History = append(out.History, Point{start, rate, sums[minute].stats()})
		}
	}
	return out
}

func perSecond(c Counts, from, to time.Time) float64 {
	return float64(c.Requests()) / max(to.Sub(from), time.Second).Seconds()
}

func (c Counts) stats() Stats {
	return Stats{
		Requests: c.Requests(), ClientErrors: c.Classes[ClientError], ServerErrors: c.Classes[ServerError],
		Canceled: c.Classes[Canceled], P50: c.Quantile(0.5), P95: c.Quantile(0.95), P99: c.Quantile(0.99),
	}
}
