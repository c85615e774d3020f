package builtin

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"muster/node/agent"
	"muster/node/agent/oversubscribe"
	"muster/node/agent/sandbox"
	"muster/node/feature"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/telemetry"
)

// serviceUsagePath is where a member reports the usage of its instances to the leader.
const serviceUsagePath = "/muster/v1/usage/services"

// UsageReporter reports the usage of a node's instances to the leader.
type UsageReporter struct {
	Agent          *agent.Agent
	Monitor        *telemetry.Monitor
	Oversubscriber *oversubscribe.Oversubscriber
}

// Routes declares the route that the leader calls.
func (r UsageReporter) Routes() []feature.Route {
	return []feature.Route{{
		Pattern: "GET " + serviceUsagePath, At: feature.OnNamedNode,
		Audience: feature.Members, Forwarders: feature.AnyMember,
		Handle: feature.JSON(func(request *http.Request) (any, error) { return r.measure(request.URL.Query()), nil }),
	}}
}

// measure returns the usage of this node's instances of the services in the parameter "service".
func (r UsageReporter) measure(query url.Values) []marathon.TaskUsage {
	const mib = 1 << 20
	out, seen := []marathon.TaskUsage{}, map[string]bool{}
	for _, t := range r.Agent.State().Tasks {
		task := t.Task.GetTaskId().GetValue()
		container, _, _ := strings.Cut(t.ContainerID, ".") // a pod is measured as a whole
		if seen[container] || !t.Running || !slices.Contains(query["service"], placement.ServiceOf(task)) {
			continue
		}
		u, ok := r.Monitor.Usage(container)
		if seen[container] = true; !ok {
			continue
		}
		row := marathon.TaskUsage{Task: task, CPUs: u.Rate.CPUs, Mem: float64(u.MemWorkingSet) / mib}
		if query.Get("history") == "true" {
			last, steps := r.Oversubscriber.History().Steps(container)
			for i, s := range steps {
				if start := last.Add(time.Duration(i+1-len(steps)) * telemetry.StepLen); s.Seen {
					row.History = append(row.History, marathon.UsagePoint{
						Time: start, CPUs: float64(s.CPUs), Mem: float64(s.Mem) / mib,
					})
				}
			}
		} else {
			row.Demand = reportedDemand(t.Directory)
		}
		out = append(out, row)
	}
	return out
}

func reportedDemand(dir string) *services.ReportedDemand {
	instances, err := sandbox.ReadDemand(dir, time.Now())
	if err != nil {
		return &services.ReportedDemand{Error: err.Error()}
	}
	return &services.ReportedDemand{Instances: instances}
}
