package metronome

import "net/http"

// These constants are the Metronome version that this API implements and the Marathon version that Metronome is built
// on. Clients use the versions to decide which features are available.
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

// showMetrics responds with the metrics in the JSON format of Dropwizard Metrics. Counters start at zero on each new
// leader. In Metronome's metric names, "jobs" means runs.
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
