package upgrade

import (
	"slices"

	"muster/node/fleet/release"
	"muster/node/fleet/waves"
)

// IsRestartingVoter reports whether a voter has been cleared to restart and has not finished.
func (c *Coordinator) IsRestartingVoter() bool {
	entries, err := c.table.List()
	if err != nil || entries[planKey].Plan == nil {
		return false // run logs the error, and sends no instructions
	}
	facts := c.cluster.Facts()
	return entries[planKey].Plan.Epoch == facts.Epoch && slices.ContainsFunc(facts.Members, func(m Member) bool {
		s := entries[m.Peer].Step
		return m.Role >= waves.Voter && s != nil && s.State == release.Restarting
	})
}

// loadFacts returns the cluster's facts. No voter is ready while another rollout is restarting one.
func (c *Coordinator) loadFacts() Facts {
	blocked := c.Interlock.BlocksVoters()
	facts := c.cluster.Facts()
	for i, m := range facts.Members {
		if blocked && m.Role >= waves.Voter {
			facts.Members[i].Ready = false
		}
	}
	return facts
}
