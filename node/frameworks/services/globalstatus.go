package services

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// GlobalStatus describes the nodes of a global service.
type GlobalStatus struct {
	Waiting int    `json:"waiting"` // nodes that wait for room to start an instance
	Message string `json:"message"`
	// Unresolved explains which nodes lack a label, secret or config. It is also part of Message.
	Unresolved string `json:"unresolved,omitempty"`
	// Exceptions is the part of Message about the nodes that have no instance.
	Exceptions string `json:"-"`
}

// skippedHosts returns the host names of the matching nodes that cannot start an instance, by reason. It finds the
// unresponsive ones itself, because a reconciliation does not visit those that have a ready, current instance.
func (sv *Service) skippedHosts() map[string][]string {
	const notResponding = "not responding"
	hosts := map[string][]string{}
	maps.Copy(hosts, sv.global.skipped)
	for agent := range sv.agentTable.Unresponsive() {
		for _, i := range sv.placed.OnAgent[agent] {
			if i.Phase() == instance.Active && !i.Spare && !i.CutOff() && i.Evacuation == driver.NoEvacuation &&
				sv.agentTable.ByID[agent].State == agents.Active {
				hosts[notResponding] = append(hosts[notResponding], i.Host)
			}
		}
	}
	slices.Sort(hosts[notResponding])
	return hosts
}

func (sv *Service) globalStatus(now time.Time) *GlobalStatus {
	g := sv.global
	if g == nil {
		return nil
	}
	skipped := sv.skippedHosts()
	parts := []string{fmt.Sprintf("one instance on each of %d matching nodes", sv.Active.Instances)}
	switch {
	case sv.Active.Instances == 1:
		parts[0] = "one instance on 1 matching node"
	case sv.Active.Instances == 0 && len(skipped) == 0:
		parts[0] = "no node matches the constraints"
	case sv.Active.Instances == 0:
		parts[0] = "no matching node is in service"
	}
	for _, reason := range slices.Sorted(maps.Keys(skipped)) {
		parts = append(parts, reason+": "+ListNames(skipped[reason]))
	}
	var waiting, failing, lost []string
	var unfit []placement.Refusal
	faults := sv.unfitNodes(now)
	for agent := range g.waiting {
		r, known := sv.refusals[agent]
		if known && faults[agent] != "" {
			unfit = append(unfit, placement.Refusal{Host: r.Host, Text: faults[agent]})
		} else if known {
			waiting = append(waiting, r.Host)
		}
	}
	if len(unfit) > 0 {
		parts = append(parts, "cannot start on "+placement.ListRefusals(unfit, nil))
	}
	for _, i := range sv.Instances {
		if sv.isLost(i) {
			lost = append(lost, i.Host)
		}
		if i.Dormant && !i.Spare && now.Before(i.Backoff.Until) {
			failing = append(failing, i.Host)
		}
	}
	if len(lost) > 0 {
		parts = append(parts, "volume lost: "+ListNames(lost))
		waiting = slices.DeleteFunc(waiting, func(host string) bool { return slices.Contains(lost, host) })
	}
	if len(waiting) > 0 {
		parts = append(parts, "waiting for room: "+ListNames(waiting))
	}
	if len(failing) > 0 {
		parts = append(parts, "delayed after failures: "+ListNames(failing))
	}
	if len(g.unresolved) > 0 {
		parts = append(parts, g.describeUnresolved())
	}
	if g.wave.closed && !sv.inCanary() {
		parts = append(parts, "outdated nodes are "+sv.describeWindow())
	}
	if g.blocked {
		parts = append(parts, "the update continues when the restarted instances are ready")
	}
	return &GlobalStatus{
		Waiting: len(g.waiting), Message: strings.Join(parts, "; "), Unresolved: g.describeUnresolved(),
		Exceptions: strings.Join(parts[min(sv.Active.Instances, 1):], "; "),
	}
}
