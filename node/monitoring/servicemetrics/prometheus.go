package servicemetrics

import (
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"muster/node/network/ingress/traffic"
)

var (
	requestsTotal = prometheus.NewDesc("muster_ingress_requests_total",
		"Requests, by the class of their status.", []string{"service", "route", "version", "class"}, nil)
	requestDuration = prometheus.NewDesc("muster_ingress_request_duration_seconds",
		"Time from a request's header to its response header.", []string{"service", "route", "version"}, nil)
)

// serveMetrics serves MetricsPath.
func (f *Feature) serveMetrics(c *collector, w http.ResponseWriter, r *http.Request) error {
	visible := f.grant(r).Covers
	var all metricList
	for key, counts := range c.totals(visible) {
		all = append(all, requestMetrics(key, counts)...)
	}
	for _, source := range f.cfg.Sources {
		metrics, err := source(r.Context(), visible)
		if err != nil {
			return err
		}
		all = append(all, metrics...)
	}

	registry := prometheus.NewRegistry()
	registry.MustRegister(all)
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	return nil
}

// requestMetrics returns a counter for every class. Otherwise Prometheus would miss a route's first error, because a
// rate needs two samples.
func requestMetrics(key traffic.Key, counts traffic.Counts) (metrics []prometheus.Metric) {
	version := versionLabel(key.Version)
	for class, n := range counts.Classes {
		metrics = append(metrics, prometheus.MustNewConstMetric(requestsTotal, prometheus.CounterValue, float64(n),
			key.Service, key.Route, version, traffic.ClassNames[class]))
	}

	buckets := map[float64]uint64{}
	var cumulative uint64
	for i, bound := range traffic.Bounds {
		cumulative += counts.Latency[i]
		buckets[bound.Seconds()] = cumulative
	}
	seconds := float64(counts.Micros) / 1e6
	return append(metrics, prometheus.MustNewConstHistogram(requestDuration, counts.Requests(), seconds, buckets,
		key.Service, key.Route, version))
}

func versionLabel(number int) string {
	if number == 0 {
		return "none"
	}
	return strconv.Itoa(number)
}

// metricList is an unchecked prometheus.Collector of fixed metrics.
type metricList []prometheus.Metric

func (metricList) Describe(chan<- *prometheus.Desc) {}

func (l metricList) Collect(out chan<- prometheus.Metric) {
	for _, m := range l {
		out <- m
	}
}
