package services

import (
	"cmp"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/tenant"
)

// obstacle returns why the service's latest definition can never get all its instances, or nil.
func (sv *Service) obstacle() *placement.Obstacle {
	a := sv.App
	if a == nil || sv.problem != "" || (a.Instances == 0 && !a.IsGlobal()) {
		return nil
	}

	if found := sv.volumeObstacle(a); found != nil && (sv.starts() > 0 || sv.deployment != nil) {
		return found
	}

	tasks := instancesAtOnce(a)
	if sv.needsNode() {
		w := placement.Waiting{App: a, Images: sv.imageSupport(a), Tasks: tasks}
		if found := sv.obstacleFinder.Find(sv.policy, w, &sv.obstacleCache); found != nil {
			return found
		}
	}
	if sv.nextCharge() == (tenant.Amounts{}) {
		return nil
	}
	return placement.QuotaObstacle(sv.policy.QuotasOf(sv.id), placement.QuotaCost(a).Times(tasks))
}

// PlannedObstacle returns why the nodes could never run all instances of a definition from Preview, or nil. It ignores
// images, because a preview starts no lookups. a may be nil.
func (s *Scheduler) PlannedObstacle(a *definition.App) *placement.Obstacle {
	if a == nil || (!a.IsGlobal() && a.Instances <= s.countResidents(a.ID)) { // no instance needs a node
		return nil
	}

	if found := s.storage.Homes(a.ID).SpreadObstacle(a, instancesAtOnce(a)); found != nil {
		return found
	}

	w := placement.Waiting{App: a, Tasks: instancesAtOnce(a)}
	found := s.obstacleFinder.Find(s.policy, w, new(placement.ObstacleCache))
	if found != nil && a.IsGlobal() && found.Kind == placement.ObstacleConstraints { // it may precede its nodes
		return nil
	}
	return found
}

func (s *Scheduler) countResidents(id string) (n int) {
	if sv := s.services[id]; sv != nil {
		for _, i := range sv.Instances {
			if i.Resident() {
				n++
			}
		}
	}
	return n
}

// instancesAtOnce returns how many instances must certainly run at the same time.
func instancesAtOnce(a *definition.App) int {
	if a.IsGlobal() || a.Autoscale != nil || !a.RestartsAfterExit(false) {
		return 1
	}
	return a.Instances
}

// needsNode reports whether an instance is about to be placed. One that has volumes already has its node.
func (sv *Service) needsNode() bool {
	matchesNoNode := sv.global != nil && sv.Active != nil && sv.Active.Instances == 0
	return sv.missing > 0 || sv.hasOpenSlot((*slot).needsNode) || matchesNoNode || sv.describePulls() != ""
}

func (sl *slot) needsNode() bool { return sl.dormant == nil || !sl.dormant.Resident() }

// nextCharge returns what the next waiting instance adds to the usage of its group's quota.
func (sv *Service) nextCharge() tenant.Amounts {
	if sv.starts() == 0 || sv.problem != "" {
		return tenant.Amounts{}
	}
	var before indexUsage
	if sl := sv.firstOpenSlot(); sl != nil {
		before = sv.usage.byIndex[sl.index]
	}
	return before.with(sv.App).total().Sub(before.total())
}

// drainingAgents returns the agents whose drains wait for the service's replacements.
func (sv *Service) drainingAgents() (agents []string) {
	for _, sl := range sv.open {
		for _, i := range sl.all {
			if !i.Dormant && i.Evacuation >= driver.Maintenance {
				agents = append(agents, i.Agent)
			}
		}
	}
	return agents
}

// unfitNodeDelay is how long a global service waits before its status reads all nodes. Most waits are shorter.
const unfitNodeDelay = 3 * time.Second

// unfitNodes returns why free resources would not help on the nodes that a global service waits for, by agent ID.
func (sv *Service) unfitNodes(now time.Time) map[string]string {
	if len(sv.global.waiting) == 0 || sv.since.IsZero() || now.Sub(sv.offeredSince()) < unfitNodeDelay {
		return nil
	}
	faults, permanentRefusal := map[string]string{}, placement.PermanentRefusals(sv.Active)
	for _, m := range sv.agentTable.RecentMachines(sv.lastSettled) {
		if agent := m.Node().Agent; sv.global.waiting[agent] != nil {
			faults[agent] = cmp.Or(m.Fault(sv.Active), permanentRefusal(m).Text)
		}
	}
	return faults
}
