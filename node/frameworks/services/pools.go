package services

import (
	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
)

// PoolMismatch returns why a definition may not use an agent's pool. It returns "" if it may, or if the agent or the
// definition is unknown.
func (s *Scheduler) PoolMismatch(a *app.App, agent string) string {
	s.refreshAgents()
	if m, known := s.agentTable.byID[agent]; known && a != nil {
		return m.PoolMismatch(a)
	}
	return ""
}

// checkPools rejects an update that would stop an instance whose volumes are outside its pools, because the instance
// could not start again. A global service simply leaves such a node, and keeps the volumes.
func (sv *Service) checkPools(next *app.App, staying []*Instance, machines map[string]placement.Machine) error {
	for _, i := range staying {
		node := machines[i.Agent].Node()
		if node.PoolMismatch(next) != "" && !next.IsGlobal() {
			return invalid("/pools", "instance %d of %s has its volume on %s, in the pool %s: select that pool too, "+
				"or first run `muster service move %[2]s --index %[1]d --to NODE`", i.Index, sv.id, i.Host, node.Pool())
		}
	}
	return nil
}
