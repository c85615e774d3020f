package metrics

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Handler serves the metrics in the Prometheus exposition format. The path "master/tasks_running" becomes the name
// muster_master_tasks_running. Counters end in _total, and timers are summaries in seconds.
//
// The rules in names.go rename some gauges. Each renamed gauge is also exported under the name derived from its path,
// without a type. The query parameter legacy=false omits these extra series.
func (s *Set) Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		legacy, err := strconv.ParseBool(cmp.Or(r.URL.Query().Get("legacy"), "true"))
		if err != nil {
			http.Error(w, "query parameter legacy must be true or false", http.StatusBadRequest)
			return
		}
		own := prometheus.NewRegistry()
		own.MustRegister(setCollector{s, legacy})
		promhttp.HandlerFor(prometheus.Gatherers{s.prom, own}, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
}

// promName converts a Mesos metric path to a Prometheus name.
func promName(path string) string {
	return "muster_" + strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '_':
			return r
		}
		return '_'
	}, path)
}

// setCollector exports a Set to Prometheus. It is an unchecked collector, because the names in a gauge group are not
// known until the group is read.
type setCollector struct {
	set    *Set
	legacy bool
}

// Describe sends no descriptors, which marks the collector as unchecked.
func (setCollector) Describe(chan<- *prometheus.Desc) {}

// Collect sends the metrics to Prometheus. It skips duplicate series, and uses a single type and help text for each
// name. Different Mesos paths can map to the same name, and a duplicate would make the whole scrape fail.
func (c setCollector) Collect(out chan<- prometheus.Metric) {
	v := c.set.view()
	helps, sent := map[string]string{}, map[string]bool{}
	send := func(s series, value float64) {
		key := s.name + "\xff" + strings.Join(s.values, "\xff")
		if help, known := helps[s.name]; sent[key] || known && help != s.help {
			return
		}
		helps[s.name], sent[key] = s.help, true
		desc := prometheus.NewDesc(s.name, strings.ToValidUTF8(s.help, "\uFFFD"), s.labels, nil)
		out <- prometheus.MustNewConstMetric(desc, s.kind, value, s.values...)
	}
	for path, count := range v.counters {
		name := strings.TrimSuffix(promName(path), "_total") + "_total"
		send(series{name: name, help: path, kind: counter}, float64(count.Value()))
	}
	for path, timer := range v.timers {
		if name := promName(path) + "_seconds"; helps[name] == "" {
			helps[name] = path
			out <- timer.stats().summary(prometheus.NewDesc(name, path, nil, nil))
		}
	}
	rules := c.set.rules()
	v.emitGauges(func(path string, value float64) {
		renamed, matched := rename(rules, path)
		if renamed.name != "" {
			send(renamed, value)
		}
		switch plain := (series{name: promName(path), help: path, kind: gauge}); {
		case !matched:
			send(plain, value)
		case c.legacy:
			plain.kind = prometheus.UntypedValue
			send(plain, value)
		}
	})
}

func (st stats) summary(d *prometheus.Desc) prometheus.Metric {
	quantiles := make(map[float64]float64, len(percentiles))
	if st.count > 0 {
		for _, p := range percentiles {
			quantiles[p.q] = st.quantile(p.q).Seconds()
		}
	}
	return prometheus.MustNewConstSummary(d, st.count, st.sum.Seconds(), quantiles)
}
