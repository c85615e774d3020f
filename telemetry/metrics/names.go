package metrics

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// rule gives a conventional Prometheus name, type and labels to the gauges whose Mesos path matches a pattern. Rules
// are needed because Mesos's metrics have no types, and their paths contain the names of frameworks and roles.
type rule struct {
	pattern *regexp.Regexp // named groups become labels
	name    string         // name template for Regexp.Expand; "" if another metric replaces this one
	kind    prometheus.ValueType
	help    string // help text; defaults to the path, but is required with labels
}

func newRule(pattern, name string, kind prometheus.ValueType, help string) rule {
	return rule{regexp.MustCompile("(?s)^" + pattern + "$"), name, kind, help}
}

const (
	counter = prometheus.CounterValue
	gauge   = prometheus.GaugeValue

	frameworkPath = `master/frameworks/(?P<framework>[^/]*)/(?P<framework_id>[^/]+)/`
	terminalState = `(?:finished|failed|killed|lost|error|dropped|gone|gone_by_operator)`
)

// newRules returns the rules in the order in which they are tried.
func newRules() []rule {
	counters := strings.Join([]string{
		`(?:master|slave)/(?:tasks_` + terminalState + `|(?:in)?valid_\w+)`,
		`master/(?:steps|dropped_messages|messages_\w+|recovery_slave_removals)`,
		`master/slave_(?:registrations|reregistrations|removals.*|shutdowns_\w+|unreachable_\w+)`,
		`slave/(?:container_launch_errors|executors_terminated|executors_preempted|recovery_errors)`,
		`slave/oversubscription/(?:corrections_\w+|violations|predictions_missed)`,
		`containerizer/(?:mesos/container_destroy_errors|fetcher/task_fetches_\w+)`,
		`gateway/(?:calls|calls_throttled|leaders_lost|slow_clients)`,
		`network/(?:bytes_\w+|tunnel_restarts)`,
		`images/(?:bytes_\w+|corrupt_transfers)`,
		`gc/path_removals_(?:succeeded|failed)`,
		`allocator/mesos/allocation_runs`,
	}, "|")
	return []rule{
		newRule(frameworkPath+`subscribed`, "framework_subscribed", gauge, "1 if the framework is connected."),
		newRule(frameworkPath+`tasks/active/(?P<state>\w+)`, "framework_tasks", gauge, "Active tasks."),
		newRule(frameworkPath+`tasks/terminal/(?P<state>\w+)`, "framework_tasks_terminated_total", counter,
			"Tasks that have terminated."),
		newRule(frameworkPath+`(calls|events|operations)/(?P<type>\w+)`, "framework_${3}_total", counter,
			"Scheduler API traffic by type."),
		newRule(frameworkPath+`calls_throttled`, "framework_calls_throttled_total", counter,
			"Calls rejected by a rate limit."),
		newRule(frameworkPath+`offers/(\w+)`, "framework_offers_${3}_total", counter, "Offers by outcome."),
		newRule(frameworkPath+`roles/(?P<role>.+)/suppressed`, "framework_role_suppressed", gauge,
			"1 if the framework has suppressed offers for the role."),
		newRule(`master/frameworks/.*`, "", gauge, ""),
		newRule(`frameworks/(?P<principal>.+)/messages_(\w+)`, "principal_messages_${2}_total", counter,
			"Calls of all frameworks of a principal."),
		newRule(`pools/(?P<pool>[^/]+)/waiting_tasks`, "pool_waiting_tasks", gauge,
			"Tasks of services and jobs that wait for a node of the pool."),
		newRule(`pools/(?P<pool>[^/]+)/waiting/(?P<resource>.+)`, "pool_waiting_resources", gauge,
			"Resources that the waiting tasks request; memory and disk in MiB."),
		newRule(`pools/(?P<pool>[^/]+)/nodes/(?P<state>.+)`, "pool_nodes", gauge, "Nodes of the pool, by state."),
		newRule(`allocator/mesos/roles/(?P<role>.+)/shares/dominant`, "role_dominant_share", gauge,
			"The role's largest share of any resource."),
		newRule(`allocator/mesos/quota/roles/(?P<role>.+)/resources/(?P<resource>.+)/(\w+)`, "role_quota_${3}", gauge,
			"Quota of a role, or its use."),
		newRule(`allocator/mesos/offer_filters/roles/(?P<role>.+)/active`, "role_offer_filters", gauge,
			"Active offer filters."),
		newRule(`master/(?P<state>task_\w+)/(?P<source>source_\w+)/(?P<reason>reason_\w+)`,
			"master_task_terminations_total", counter, "Terminal status updates by source and reason."),
		newRule(`mesh/(?P<protocol>.+)/(bytes|messages)_(sent|received)`, "mesh_${3}_${2}_total", counter,
			"Traffic between nodes."),
		newRule(`(master/operations(?:/\w+)?)/total`, "${1}", gauge, ""),
		newRule(`((?:master|slave|system|allocator/mesos/resources)/(?:cpus|gpus|mem|disk)(?:_revocable)?)[_/]total`,
			"${1}_capacity", gauge, ""),
		newRule(`(`+counters+`)`, "${1}_total", counter, ""),
	}
}

// series is one time series in the Prometheus view.
type series struct {
	name, help     string
	kind           prometheus.ValueType
	labels, values []string
}

// rename applies the first rule that matches a metric's path. The returned name is "" if the rule does not assign a
// name.
func rename(rules []rule, path string) (s series, matched bool) {
	for _, r := range rules {
		match := r.pattern.FindStringSubmatchIndex(path)
		if match == nil {
			continue
		}
		if r.name == "" {
			return series{}, true
		}
		s = series{name: promName(string(r.pattern.ExpandString(nil, r.name, path, match))), help: r.help, kind: r.kind}
		if s.help == "" {
			s.help = path
		}
		for i, label := range r.pattern.SubexpNames() {
			if label != "" {
				s.labels = append(s.labels, label)
				s.values = append(s.values, labelValue(label, path[match[2*i]:match[2*i+1]]))
			}
		}
		return s, true
	}
	return series{}, false
}

func labelValue(label, text string) string {
	if label == "framework" { // Mesos percent-encodes framework names
		if name, err := url.PathUnescape(text); err == nil {
			text = name
		}
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}
