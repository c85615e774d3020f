package ordering

import (
	"slices"
	"time"
)

// launchTimeout is how long a dependency may take to get a task, or to start it. It may have moved to another node.
const launchTimeout = 30 * time.Second

// Startup holds back the tasks whose dependencies were on this node when the daemon last stopped, until those are ready
// again. It remembers services instead of tasks, because a leader replaces the tasks in any order.
type Startup struct {
	graph   graph
	pending map[string]time.Time // by service: since when nothing has held it back; zero until then
}

// Progress is a task's state during the startup.
type Progress struct {
	Task
	Settled bool // it runs and is ready, or has been reported as unhealthy
}

// NewStartup returns the Startup for the tasks that a daemon has recovered.
func NewStartup(recovered []Task) *Startup {
	s := &Startup{graph: newGraph(recovered), pending: map[string]time.Time{}}
	for _, dependencies := range s.graph {
		for _, service := range dependencies {
			s.pending[service] = time.Time{}
		}
	}
	return s
}

// Done reports whether no task is held back any more.
func (s *Startup) Done() bool { return len(s.pending) == 0 }

// Awaited returns a service that t must wait for, or "".
func (s *Startup) Awaited(t Task) string {
	if s.Done() {
		return ""
	}
	for _, service := range s.graph[t.service()] {
		if s.isPending(service) && slices.Contains(t.dependencies(), service) {
			return service
		}
	}
	return ""
}

func (s *Startup) isPending(service string) bool {
	_, pending := s.pending[service]
	return pending
}

// Observe takes the node's current tasks. It returns the services that are not ready in time, and no longer awaited.
func (s *Startup) Observe(now time.Time, tasks []Progress) (overdue []string) {
	gracePeriods := map[string]time.Duration{}
	for _, t := range tasks {
		if t.Settled {
			delete(s.pending, t.service())
		}
		seconds := min(t.Info.GetHealthCheck().GetGracePeriodSeconds(), (24 * time.Hour).Seconds())
		gracePeriods[t.service()] = time.Duration(seconds * float64(time.Second))
	}
	for service, since := range s.pending {
		switch {
		case slices.ContainsFunc(s.graph[service], s.isPending):
		case since.IsZero():
			s.pending[service] = now
		case now.Sub(since) >= launchTimeout+gracePeriods[service]:
			delete(s.pending, service)
			overdue = append(overdue, service)
		}
	}
	slices.Sort(overdue)
	return overdue
}
