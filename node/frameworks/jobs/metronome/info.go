package metronome

import "net/http"

// The release of Metronome whose API is served, and the release of Marathon that it is built on. Clients choose
// features by these versions.
const (
	metronomeVersion = "0.6.48"
	marathonVersion  = "1.7.202"
)

func showInfo(*request) (int, any, error) {
	return http.StatusOK, map[string]any{
		"version": metronomeVersion, "libVersion": marathonVersion,
		"config": map[string]string{"metronome.framework.name": "metronome"},
	}, nil
}

func showLeader(r *request) (int, any, error) {
	return http.StatusOK, map[string]string{"leader": r.cfg.Leader}, nil
}

// showMetrics responds in the JSON format of Dropwizard Metrics. Counters start at zero on each new leader.
// Metronome's names say "jobs" for runs.
func showMetrics(r *request) (int, any, error) {
	s := r.scheduler.Stats()
	count := func(n int) any { return map[string]int{"count": n} }
	value := func(n int) any { return map[string]int{"value": n} }
	return http.StatusOK, map[string]any{
		"version": "4.0.0",
		"counters": map[string]any{
			"metronome.jobs.started.counter":   count(s.Started),
			"metronome.jobs.succeeded.counter": count(s.Succeeded),
			"metronome.jobs.failed.counter":    count(s.Failed),
			"metronome.jobs.skipped.counter":   count(s.Skipped),
		},
		"gauges": map[string]any{
			"metronome.jobs.active.gauge":      value(s.ActiveRuns),
			"metronome.jobs.defined.gauge":     value(s.Jobs),
			"metronome.jobs.quarantined.gauge": value(s.Quarantined),
		},
		"histograms": struct{}{}, "meters": struct{}{}, "timers": struct{}{},
	}, nil
}
