package savings

import (
	"fmt"
	"net/url"
	"time"

	"muster/node/frameworks/app"
	"muster/telemetry/workload"
)

// DefaultMinHistory is the history that a recommendation needs. Less than a day can miss the daily peak.
const DefaultMinHistory = 24 * time.Hour

// ParseMinHistory reads the query parameter "minHistory".
func ParseMinHistory(query url.Values) (time.Duration, error) {
	const longest = workload.RetainedDays * 24 * time.Hour
	text := query.Get("minHistory")
	if text == "" {
		return DefaultMinHistory, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 || d > longest {
		return 0, fmt.Errorf("minHistory: %.40q must be a duration of up to %gh, such as 1h", text, longest.Hours())
	}
	return d, nil
}

// Advice is what follows from a workload's history.
type Advice struct {
	HistorySeconds float64         `json:"historySeconds"`
	PeakMem        float64         `json:"peakMem"` // of any instance, in MiB
	OOMKills       float64         `json:"oomKills"`
	Recommended    *Recommendation `json:"recommended,omitempty"` // nil until there is enough history
	Incomplete     bool            `json:"incomplete,omitempty"`  // see MarkIncomplete
}

// MarkIncomplete withdraws the recommendation, because an instance runs on a node whose release records no history.
func (a *Advice) MarkIncomplete() { a.Incomplete, a.Recommended = true, nil }

// Recommendation holds values for a definition's cpus and mem that fit the measured usage.
type Recommendation struct {
	workload.Resources
	Seconds float64 `json:"basedOnSeconds"`
}

// Advise evaluates the history of the workload with the given ID and definition.
func Advise(id string, def *app.App, s workload.Summary, minHistory time.Duration) Advice {
	a := Advice{HistorySeconds: s.ObservedSeconds, PeakMem: s.PeakMem, OOMKills: s.OOMKills}
	if !IsService(id) { // a nightly job would need months to run for a day
		a.HistorySeconds = float64(s.To - s.From)
	}
	if s.PeakMem == 0 || a.HistorySeconds < minHistory.Seconds() {
		return a
	}
	var target workload.Resources
	if def.Autoscale != nil {
		target = workload.Resources{CPUs: def.Autoscale.CPU, Mem: def.Autoscale.Mem}
	}
	a.Recommended = &Recommendation{s.Recommend(target), a.HistorySeconds}
	if s.ThrottledSeconds > s.CPUSeconds/100 || s.WaitedSeconds > max(s.CPUSeconds/4, s.Seconds/20) {
		a.Recommended.CPUs = max(a.Recommended.CPUs, def.CPUs) // it wanted more than it has used
	}
	return a
}
