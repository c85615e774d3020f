package oversubscribe

import (
	"slices"
	"time"

	"muster/telemetry"
)

// Sample holds a node's capacity, usage and revocable resources at one point in time.
type Sample struct {
	At                 time.Time `json:"time"`
	Total              Amounts   `json:"total"`          // the node's non-revocable resources
	Allocated          Amounts   `json:"allocated"`      // allocated to non-revocable tasks
	Used               Amounts   `json:"used"`           // used by non-revocable tasks
	Predicted          Amounts   `json:"predicted_peak"` // predicted peak usage of non-revocable tasks within the horizon
	Revocable          Amounts   `json:"revocable"`      // total offered as revocable
	RevocableAllocated Amounts   `json:"revocable_allocated"`
	RevocableUsed      Amounts   `json:"revocable_used"`
	System             float64   `json:"system_cpus"` // CPUs used outside tasks
	Machine            Amounts   `json:"machine"`
	MachineMemUsed     float64   `json:"machine_mem_used_bytes"`
	Level              string    `json:"qos_level"`            // calm, limited, tightened or freezing
	Quota              *float64  `json:"revocable_quota_cpus"` // CPU limit for all revocable tasks; null if there is none
	WarmAt             time.Time `json:"warm_at,omitzero"`     // when the warm-up of the newest tasks ends, at the latest
	Missed             bool      `json:"prediction_missed"`    // non-revocable usage in the latest step exceeded an earlier prediction
	Violations         uint64    `json:"violations"`           // QoS violations since the daemon started
	Corrections        uint64    `json:"corrections"`          // QoS corrections since the daemon started

	machine    telemetry.Machine
	recentCPUs float64 // Used.CPUs, smoothed over a few seconds
}

// Violations holds QoS and prediction counters since the daemon started.
type Violations struct {
	Windows uint64 `json:"windows"` // number of QoS sampling intervals evaluated
	// intervals in which a non-revocable task had sustained CPU contention
	ViolatedWindows uint64 `json:"violated_windows"`
	// Number of violations; consecutive bad intervals count as one.
	Count             uint64            `json:"violations"`
	Predictions       uint64            `json:"predictions"`        // predictions whose outcome is known
	MissedPredictions uint64            `json:"predictions_missed"` // predictions that actual usage exceeded
	Corrections       map[string]uint64 `json:"corrections"`        // number of corrections by action
}

// Correction records one QoS action on revocable tasks, or its reversal.
type Correction struct {
	At          time.Time `json:"time"`
	Action      string    `json:"action"` // withhold, limit, freeze, evict; thaw, relax, unlimit, resume
	FrameworkID string    `json:"framework_id,omitempty"`
	TaskID      string    `json:"task_id,omitempty"` // empty if it applies to all revocable tasks
	CPUs        float64   `json:"cpus,omitempty"`    // CPU limit for all revocable tasks together
	Cause       string    `json:"cause,omitempty"`   // the non-revocable task that was slowed down
	Reason      string    `json:"reason"`
}

// Report describes the current and recent activity of an Oversubscriber.
type Report struct {
	On          bool         `json:"on"`
	QoS         bool         `json:"qos"`
	Estimator   string       `json:"estimator"`
	Now         Sample       `json:"now"`
	Past        []Sample     `json:"past"`        // oldest first: every 10 s for the last hour, every 5 min for the day before
	Corrections []Correction `json:"corrections"` // the latest 200, oldest first
	Violations  Violations   `json:"totals"`
}

// Since returns a copy of the report without the samples and corrections from before the given time.
func (r Report) Since(t time.Time) Report {
	r.Past = slices.DeleteFunc(slices.Clone(r.Past), func(m Sample) bool { return m.At.Before(t) })
	r.Corrections = slices.DeleteFunc(slices.Clone(r.Corrections), func(c Correction) bool { return c.At.Before(t) })
	return r
}

// Downsample returns a copy of the report in which Past has at most the given number of samples. It divides the time
// span into equal intervals and keeps the latest sample of each interval.
func (r Report) Downsample(points int) Report {
	if len(r.Past) <= points {
		return r
	}
	first, last := r.Past[0].At, r.Past[len(r.Past)-1].At
	stretch := func(m Sample) int64 { return int64(m.At.Sub(first) / max(last.Sub(first)/time.Duration(points)+1, 1)) }
	var thin []Sample
	for i, m := range r.Past {
		if i+1 == len(r.Past) || stretch(r.Past[i+1]) != stretch(m) {
			thin = append(thin, m)
		}
	}
	r.Past = thin
	return r
}
