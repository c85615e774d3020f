package node

import (
	"time"

	"muster/node/leader"
	"muster/offers/registry"
	"muster/p2p/identity"
	"muster/telemetry/metrics"
)

// registrarGauges reports metrics for the replicated state and the Raft quorum. Mesos: src/master/registrar.cpp.
func (n *Node) registrarGauges(emit metrics.Emit) {
	s := n.quorum.Status()
	emit("registrar/log/term", float64(s.Term))
	emit("registrar/log/last_index", float64(s.LastIndex))
	emit("registrar/log/applied", float64(s.Applied))
	emit("registrar/log/voters", float64(len(s.Voters)))
	emit("registrar/log/voters_silent", float64(len(n.peers.UnresponsiveVoters()))) // as seen from this node
	emit("registrar/log/ensemble_size", float64(len(s.Voters)))
	recovered := 0.0
	if s.Leader != "" {
		recovered = 1
	}
	emit("registrar/log/recovered", recovered)
	emit("registrar/log/leaderless_secs", n.peers.LeaderlessFor().Seconds()) // as seen from this voter
}

// logCommitted logs the committed operations that are of interest to operators. It is called on the leader.
func (n *Node) logCommitted(op *registry.Op) {
	if lost := op.GetMarkAgentUnreachable(); lost != nil {
		n.logAgentUnreachable(lost.GetAgentId().GetValue())
	}
	if c := op.GetFrameworkConnected(); c.GetSilent() {
		id, name := c.GetFrameworkId().GetValue(), ""
		n.quorum.Read(func(s *registry.State) { name = s.Framework(id).GetInfo().GetName() })
		n.log.Warn("framework is not responding to offers; offering it one agent at a time until it does", "framework_id", id, "name", name)
	}
}

// logAgentUnreachable logs that this node, as the leader, has marked an agent unreachable.
func (n *Node) logAgentUnreachable(id string) {
	var a *registry.Agent
	n.quorum.Read(func(s *registry.State) { a = s.Agent(id) })
	facts := []any{"agent_id", id, "host", a.GetInfo().GetHostname(), "name", n.peers.NameOf(identity.PeerID(a.GetPeerId()))}
	if d, known := n.mesh.Directory().Node(identity.PeerID(a.GetPeerId())); known && !d.Alive {
		facts = append(facts, "silent_for", time.Since(d.LastSeen).Round(time.Second))
	}
	n.log.Warn("agent marked unreachable; its tasks are unreachable until it re-registers", facts...)
}

// masterFeature logs and measures what the master commits.
type masterFeature struct{ n *Node }

func (f masterFeature) Routes() []leader.Route {
	figures := leader.Report(clusterMetricsPath, f.n.clusterMetricsView)
	figures.At, figures.Audience = leader.OnReceiver, leader.Members
	return []leader.Route{figures}
}

func (f masterFeature) Lead(t *leader.Term)      { t.OnCommit(f.n.logCommitted) }
func (f masterFeature) Gauges(emit metrics.Emit) { f.n.registrarGauges(emit) }
