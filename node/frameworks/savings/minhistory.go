package savings

import (
	"fmt"
	"net/url"
	"time"

	"muster/telemetry/workload"
)

// DefaultMinHistory is the history that a recommendation needs. Less than a day can miss the daily peak.
const DefaultMinHistory = 24 * time.Hour

// MinHistory is the history that recommendations need.
type MinHistory struct {
	Any        time.Duration
	ToLowerMem time.Duration
}

// ParseMinHistory reads the query parameter "minHistory". Without it, lowering memory needs a week, because a task that
// exceeds its memory in a weekly peak is killed. A caller that sets it states how much history includes the peak.
func ParseMinHistory(query url.Values) (MinHistory, error) {
	const longest = workload.RetainedDays * 24 * time.Hour
	text := query.Get("minHistory")
	if text == "" {
		return MinHistory{Any: DefaultMinHistory, ToLowerMem: 7 * 24 * time.Hour}, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 || d > longest {
		return MinHistory{}, fmt.Errorf("minHistory: %.40q must be a duration of up to %gh, such as 1h",
			text, longest.Hours())
	}
	return MinHistory{Any: d, ToLowerMem: d}, nil
}
