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
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/tenant"
)

const secretName = "/shop/password"

func (l *leader) seed() (seed [32]byte) {
	binary.BigEndian.PutUint64(seed[:], l.term)
	return seed
}

func (l *leader) policy(store string) placement.Policy {
	c := schedulerInputs{l: l, state: l.state}
	c.secrets = c.secrets.With(c.secrets.NextVersion(catalog.Secret, secretName))
	return placement.Policy{Cluster: c, Ledger: tenant.NewLedger(&sync.Mutex{}, store)}
}

// schedulerInputs mirrors the placement.Cluster of node/frameworks/builtin. It must have each method whose cost depends on the
// size of the cluster, with the same cost.
type schedulerInputs struct {
	placement.EmptyCluster
	l       *leader
	state   *registry.State
	secrets catalog.Lookup
}

func (c schedulerInputs) Agents() []*registry.Agent          { return c.state.SharedAgents() }
func (c schedulerInputs) Unoffered() []placement.Machine     { return c.l.unofferedMachines() }
func (c schedulerInputs) Unresponsive() map[string]bool      { return maps.Clone(c.l.offline) }
func (c schedulerInputs) IsRemoved(peer string) bool         { return c.state.MemberRemoved(peer) }
func (schedulerInputs) CheckTask(task *mesos.TaskInfo) error { return precheck.Task(task) }

func (c schedulerInputs) Replacement(agent, host string) (string, bool) {
	return replacement.Find(c.state, agent, host)
}

func (c schedulerInputs) TrustedLabels(agent string) map[string]string {
	return c.state.Member(c.state.Agent(agent).GetPeerId()).GetAssignment().GetLabels()
}

func (c schedulerInputs) LookupSecret(kind catalog.Kind, name string) (catalog.Item, bool) {
	return c.secrets(kind, name)
}

func (l *leader) unofferedMachines() (all []placement.Machine) {
	for _, a := range l.view.Agents() {
		m := placement.MachineOf(a.GetAgentInfo(), a.GetTotalResources()...)
		all = append(all, m.WithUsage(slices.Concat(a.GetAllocatedResources(), a.GetOfferedResources()), !a.GetActive()))
	}
	return all
}
