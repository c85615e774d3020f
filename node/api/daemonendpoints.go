package api

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"muster/node/api/encode"
	"muster/node/config/setting"
	"muster/node/feature"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/telemetry/metrics"
)

// defaultMetricsTimeout is how long a metrics request waits for the leader's metrics if the request has no "timeout"
// parameter.
const defaultMetricsTimeout = 3 * time.Second

// MetricValues returns this node's metrics, merged with the cluster-wide metrics from the leader.
func (c Config) MetricValues(r *http.Request, set *metrics.Set) (map[string]float64, error) {
	wait := defaultMetricsTimeout
	if text := r.URL.Query().Get("timeout"); text != "" {
		d, err := setting.ParseDuration(text)
		if err != nil || d < 0 {
			return nil, Errorf(http.StatusBadRequest, "Invalid timeout '%s': expecting a duration such as 5secs.", text)
		}
		wait = d
	}
	values := set.Snapshot()
	if c.ClusterMetrics != nil {
		ctx, cancel := context.WithTimeout(r.Context(), wait)
		defer cancel()
		maps.Copy(values, c.ClusterMetrics(ctx))
	}
	return values, nil
}

// DaemonEndpoints registers the endpoints that both the master API and the agent API serve.
func DaemonEndpoints(mux *Router, cfg Config, set *metrics.Set, extra []feature.Route) {
	mux.Endpoint("GET /health", feature.Everyone, func(w http.ResponseWriter, _ *http.Request) error {
		WriteEmpty(w, http.StatusOK)
		return nil
	})
	mux.Endpoint("GET /version", feature.Everyone, func(w http.ResponseWriter, r *http.Request) error {
		return WriteObject(w, r, func(out *encode.Writer) { out.Message(cfg.Version) })
	})
	mux.Endpoint("GET /flags", feature.ClusterReaders, func(w http.ResponseWriter, r *http.Request) error {
		if err := cfg.Authorize(r, acl.ViewFlags); err != nil {
			return err
		}
		return WriteValue(w, r, map[string]any{"flags": cfg.Flags})
	})
	mux.Endpoint("GET /metrics/snapshot", feature.ClusterReaders, cfg.RequireEndpointACL("/metrics/snapshot", func(w http.ResponseWriter, r *http.Request) error {
		values, err := cfg.MetricValues(r, set)
		if err != nil {
			return err
		}
		return WriteObject(w, r, func(out *encode.Writer) { out.Numbers(values) })
	}))
	mux.Endpoint("GET /system/stats", feature.ClusterReaders, func(w http.ResponseWriter, r *http.Request) error { // used by megos and the DC/OS diagnostics
		values := set.Snapshot()
		return WriteObject(w, r, func(out *encode.Writer) {
			out.Object(func() {
				for _, span := range []string{"1min", "5min", "15min"} {
					out.Key("avg_load_" + span).Num(values["system/load_"+span])
				}
				for _, name := range []string{"cpus_total", "mem_total_bytes", "mem_free_bytes"} {
					out.Key(name).Int(int(values["system/"+name]))
				}
			})
		})
	})
	mux.Endpoint("GET /metrics", feature.ClusterReaders, cfg.RequireEndpointACL("/metrics/snapshot", func(w http.ResponseWriter, r *http.Request) error {
		set.Handler().ServeHTTP(w, r)
		return nil
	}))
	toggle := mesosRoute("/logging/toggle", feature.Admins, Handler(cfg.toggleLog))
	toggle.Audit = feature.AuditQueries
	mux.Add(toggle)
	mux.Add(extra...)
}

// FlagList converts settings to the format of the v1 APIs.
func FlagList(flags map[string]string) []*mesos.Flag {
	var list []*mesos.Flag
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		list = append(list, &mesos.Flag{Name: new(name), Value: new(flags[name])})
	}
	return list
}

// MetricList converts metrics to the format of the v1 APIs.
func MetricList(values map[string]float64) []*mesos.Metric {
	var list []*mesos.Metric
	for _, name := range slices.Sorted(maps.Keys(values)) {
		list = append(list, &mesos.Metric{Name: new(name), Value: new(values[name])})
	}
	return list
}
