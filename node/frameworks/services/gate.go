package services

import (
	"slices"

	"muster/node/frameworks/app"
)

// checkAgentFormats rejects an update that needs a newer release on a node that an instance cannot leave. The update
// would stop that instance, and could not start it again.
func (s *Scheduler) checkAgentFormats(sv *Service, next *app.App) error {
	need := s.policy.RequiredAgentFormat(next)
	if sv.App == nil || need.Format <= s.policy.RequiredAgentFormat(sv.App).Format {
		return nil
	}
	var hosts []string
	for _, i := range sv.Instances {
		pinned := i.resident() || next.Replication == app.Global
		if pinned && !i.Dormant && i.Unreachable.IsZero() && !s.policy.AgentSupports(i.Agent, need.Format) {
			hosts = append(hosts, i.Host)
		}
	}
	if len(hosts) == 0 {
		return nil
	}
	return invalid("/", "an instance must stay on %s, whose version of muster lacks %s: upgrade that node first",
		slices.Min(hosts), need.Field)
}
