package marathon

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/savings"
	"muster/node/frameworks/services"
	"muster/telemetry/workload"
)

// UsagePath is the route that returns the Usage of the service in the parameter "id". It also takes "minHistory".
const UsagePath = "/muster/v1/browse/service-usage"

// Usage is the measured usage of a service's running instances.
type Usage struct {
	Instances int     `json:"instances"` // running instances
	Measured  int     `json:"measured"`  // instances whose usage is included
	CPUs      float64 `json:"cpus"`      // current mean per instance
	Mem       float64 `json:"mem"`       // current mean per instance, in MiB

	// History holds the mean per instance in intervals of Step seconds, oldest first, for up to a day.
	History []UsagePoint `json:"history"`
	Step    float64      `json:"stepSeconds"`

	// Days and the advice also cover earlier instances.
	Days workload.History `json:"days,omitempty"`
	savings.Advice
}

// UsagePoint is the mean usage per instance in one interval.
type UsagePoint struct {
	Time      time.Time `json:"time"` // start of the interval
	CPUs      float64   `json:"cpus"`
	Mem       float64   `json:"mem"` // in MiB
	Instances int       `json:"instances"`
}

// TaskUsage is a node's measurement of one instance. Memory is in MiB.
type TaskUsage struct {
	Task string  `json:"task"`
	CPUs float64 `json:"cpus"`
	Mem  float64 `json:"mem"`

	Demand *services.ReportedDemand `json:"demand,omitempty"` // set only if the history was not requested

	History []UsagePoint `json:"history,omitempty"` // set only on request; covers at most a day
}

// UsageStep is the length of an interval in the usage history that nodes keep.
const UsageStep = 5 * time.Minute

const maxUsageNodes = 50 // a sample of this size represents a larger service, and limits the cost of a request

// usage serves UsagePath.
func (a *API) usage(w http.ResponseWriter, r *http.Request) error {
	id := definition.Path(r.URL.Query().Get("id"), "/")
	minHistory, err := savings.ParseMinHistory(r.URL.Query())
	if err != nil {
		return feature.WithDefaultStatus(err, http.StatusBadRequest)
	}
	var st services.Status
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		var exists bool
		if st, exists = s.Status(now, id); !exists {
			return unknown(id)
		}
		return nil
	}); err != nil {
		return err
	}
	running, agents := 0, map[string][]string{}
	for _, i := range st.Instances { // oldest first, so the sample has the longest histories
		if i.Started.IsZero() {
			continue
		}
		if running++; i.Unreachable.IsZero() && len(agents) < maxUsageNodes {
			agents[i.Agent] = []string{id}
		}
	}
	var tasks []TaskUsage
	if a.info.Usage != nil && len(agents) > 0 {
		tasks = a.info.Usage(r.Context(), agents, true)
	}
	u := summarizeUsage(running, tasks)
	if a.info.UsageHistory != nil {
		if u.Days, err = a.info.UsageHistory(r.Context(), id); err != nil {
			return err
		}
	}
	u.Advice = savings.Advise(id, st.App, u.Days.Summary(), minHistory)
	return write(w, http.StatusOK, u)
}

func summarizeUsage(running int, tasks []TaskUsage) Usage {
	u := Usage{Instances: running, Measured: len(tasks), History: []UsagePoint{}, Step: UsageStep.Seconds()}
	sums := map[int64]UsagePoint{}
	for _, t := range tasks {
		u.CPUs, u.Mem = u.CPUs+t.CPUs/float64(len(tasks)), u.Mem+t.Mem/float64(len(tasks))
		for _, p := range t.History {
			sum := sums[p.Time.Unix()]
			sums[p.Time.Unix()] = UsagePoint{p.Time.UTC(), sum.CPUs + p.CPUs, sum.Mem + p.Mem, sum.Instances + 1}
		}
	}
	for _, at := range slices.Sorted(maps.Keys(sums)) {
		p := sums[at]
		p.CPUs, p.Mem = p.CPUs/float64(p.Instances), p.Mem/float64(p.Instances)
		u.History = append(u.History, p)
	}
	return u
}
