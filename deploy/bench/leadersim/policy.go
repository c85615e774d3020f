package leadersim

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"muster/node/agent/precheck"
	"muster/node/frameworks/placement"
	"muster/node/replacement"
	"muster/node/secrets/catalog"
	"muster/offers/tenant"
)

const secretName = "/shop/password"

func (l *leader) seed() (seed [32]byte) {
	binary.BigEndian.PutUint64(seed[:], l.term)
	return seed
}

// policy mirrors the policy of node/frameworks/builtin. It must have each function whose cost depends on the size of
// the cluster, with the same cost.
func (l *leader) policy(store string) placement.Policy {
	s := l.state
	p := placement.Policy{
		Agents: s.SharedAgents, Unoffered: l.unofferedMachines,
		Tenants:      func() tenant.Directory { return tenant.Directory{SharesByGroup: true} },
		Unresponsive: func() map[string]bool { return maps.Clone(l.offline) },
		CheckTask:    precheck.Task, IsRemoved: s.MemberRemoved, Ledger: tenant.NewLedger(&sync.Mutex{}, store),
		Replacement: func(agent, host string) (string, bool) { return replacement.Find(s, agent, host) },
		TrustedLabels: func(agent string) map[string]string {
			return s.Member(s.Agent(agent).GetPeerId()).GetAssignment().GetLabels()
		},
	}
	p.Secrets = p.Secrets.With(p.Secrets.NextVersion(catalog.Secret, secretName))
	return p
}

func (l *leader) unofferedMachines() (all []placement.Machine) {
	for _, a := range l.view.Agents() {
		m := placement.MachineOf(a.GetAgentInfo(), a.GetTotalResources()...)
		all = append(all, m.WithUsage(slices.Concat(a.GetAllocatedResources(), a.GetOfferedResources()), !a.GetActive()))
	}
	return all
}
