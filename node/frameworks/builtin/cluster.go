package builtin

import (
	"context"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// Machines returns the nodes that run tasks, according to this node's view.
func (b *Schedulers) Machines(ctx context.Context) (out []placement.Machine) {
	v, err := b.cfg.Views.Snapshot(ctx)
	if err != nil {
		return nil // without a view, the scheduler learns about the machines from offers
	}
	headroom := placement.RoleHeadroom{}
	if len(v.Quota().GetConfigs()) > 0 { // Roles adds up the resources of all agents
		for _, r := range v.Roles() {
			headroom[r.Name] = r.Limits.Sub(r.Consumed)
		}
	}
	for _, a := range v.Agents() {
		m := b.withHistories(placement.MachineOf(a.GetAgentInfo(), a.GetTotalResources()...)).WithHeadroom(headroom)
		m = m.WithFaults(a.GetWithheld())
		out = append(out, m.WithUsage(a.GetAllocatedResources(), !a.GetActive() || a.GetDeactivated()))
	}
	return out
}

func (b *Schedulers) offlineMachines(online []placement.Machine) (out []placement.Machine) {
	registered := make(map[string]bool, len(online))
	for _, m := range online {
		registered[m.Node().Agent] = true
	}
	for _, a := range b.storedAgents() {
		if a.GetStatus() != registry.Agent_GONE && !registered[a.GetInfo().GetId().GetValue()] {
			out = append(out, placement.OfflineMachine(a.GetInfo()))
		}
	}
	return out
}

// agentSet is a set of agent IDs that was derived from one version of the directory.
type agentSet struct {
	version uint64
	agents  map[string]bool
}

// unresponsiveAgents returns the IDs of the agents on nodes that do not respond. The caller must not modify the result.
func (b *Schedulers) unresponsiveAgents() map[string]bool {
	members := b.cfg.Mesh.Directory()
	version := members.Version()
	if last := b.unresponsive.Load(); last != nil && last.version == version {
		return last.agents
	}

	down := members.DownNodes()
	agents := make(map[string]bool, len(down))
	for _, d := range down {
		if agent := d.Labels[peers.AgentLabel]; agent != "" {
			agents[agent] = true
		}
	}
	b.unresponsive.Store(&agentSet{version, agents})
	return agents
}

func (b *Schedulers) storedAgents() (agents []*registry.Agent) {
	b.cfg.Terms.Read(func(s *registry.State) { agents = s.SharedAgents() })
	return agents
}

func (b *Schedulers) peerOfAgent(agent string) (peer identity.PeerID) {
	b.cfg.Terms.Read(func(s *registry.State) { peer = identity.PeerID(s.Agent(agent).GetPeerId()) })
	return peer
}

func (b *Schedulers) storedEntries(store string) (entries map[string][]byte) {
	b.cfg.Terms.Read(func(s *registry.State) { entries = s.Entries(store) })
	return entries
}

// ExpectReboot records that a node has shut down, and may be back before the deadline.
func (b *Schedulers) ExpectReboot(peer string, deadline time.Time) { b.reboots.Store(peer, deadline) }
