package kubernetes

import (
	"slices"
	"time"

	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
)

const (
	// replacementTimeout is how long after a drain the control plane is kept for pods that do not become ready.
	replacementTimeout = 2 * time.Minute
	// endpointDelay is how long Kubernetes may take to route a Service to a pod that has become ready.
	endpointDelay = 10 * time.Second
)

// Occupancy is an Effect that reports on which agents a drain must not stop the control plane yet. Pods can be neither
// evicted nor replaced without it.
type Occupancy struct {
	Agents []string // the agents that run a node
	Moving bool     // pods are leaving a drained agent, or their replacements do not serve yet
}

func (Occupancy) effect() {}

// DelaysDrain reports whether the control plane must keep running on an agent. A nil Occupancy is not known yet.
func (o *Occupancy) DelaysDrain(agent string) bool {
	return o == nil || o.Moving || slices.Contains(o.Agents, agent)
}

// reportOccupancy emits the Occupancy if it has changed.
func (s *Scheduler) reportOccupancy() {
	var next Occupancy
	for _, n := range sorted(s.nodes) {
		if !n.Stopped && n.state != mesos.TaskState_TASK_UNREACHABLE {
			next.Agents = append(next.Agents, n.Agent)
			next.Moving = next.Moving || s.driver.Evacuation(n.Agent) == driver.Drain
		}
	}
	last := s.occupancy
	if next.Moving || last == nil || last.Moving { // the previous leader may have just drained a node
		start, _ := s.since("moving pods", "")
		next.Moving = next.Moving || s.awaitsReplacements(start)
	}
	if last == nil || last.Moving != next.Moving || !slices.Equal(last.Agents, next.Agents) {
		s.occupancy = &next
		s.emit(next)
	}
}

// awaitsReplacements reports whether pods that have appeared since the given time are about to serve.
func (s *Scheduler) awaitsReplacements(start time.Time) bool {
	if s.lasted("drained", "", replacementTimeout) {
		return false
	}
	for _, p := range s.pods {
		if p.Pod == nil || p.Ready() || p.IsDaemon() || p.queuedAt.Before(start) {
			continue
		}
		if p.Spec.NodeName != "" || !slices.ContainsFunc(p.Claims(), s.pinsPod) {
			return true
		}
	}
	return !s.synced() || !s.lasted("replacements ready", "", endpointDelay)
}
