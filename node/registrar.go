package node

import (
	"sync/atomic"
	"time"

	"muster/node/master"
	"muster/offers/registry"
	"muster/p2p/identity"
	"muster/telemetry/metrics"
)

// registrar measures what a leader writes to the registry.
type registrar struct {
	master.Registry
	took    *metrics.Timer
	slow    *metrics.Counter
	waiting atomic.Int64
	moved   atomic.Pointer[time.Time] // when a write ended last, or began while none waited
	written func(*registry.Op)        // told of each operation that is committed
}

// slowWrite is longer than a write takes between far sites: a disk or a link is ailing.
const slowWrite = time.Second

func (r *registrar) Propose(op *registry.Op, done func(error)) {
	began := time.Now()
	if r.waiting.Load() == 0 {
		r.moved.Store(&began)
	}
	r.waiting.Add(1)
	r.Registry.Propose(op, func(err error) {
		r.moved.Store(new(time.Now()))
		r.waiting.Add(-1)
		took := time.Since(began)
		if took > slowWrite {
			r.slow.Inc()
		}
		if err == nil {
			r.took.Observe(took)
			r.written(op)
		}
		done(err)
	})
}

// stalled is for how long writes have waited and none has ended: one that hangs is never counted as slow.
func (r *registrar) stalled() time.Duration {
	if r.waiting.Load() == 0 {
		return 0
	}
	return time.Since(*r.moved.Load())
}

// registrarGauges are those of the registry, and of the quorum that keeps it.
// Mesos: src/master/registrar.cpp.
func (n *Node) registrarGauges(emit metrics.Emit) {
	s := n.quorum.Status()
	emit("registrar/log/term", float64(s.Term))
	emit("registrar/log/last_index", float64(s.LastIndex))
	emit("registrar/log/applied", float64(s.Applied))
	emit("registrar/log/voters", float64(len(s.Voters)))
	emit("registrar/log/voters_silent", float64(len(n.peers.SilentVoters()))) // for this node
	emit("registrar/log/ensemble_size", float64(len(s.Voters)))
	recovered := 0.0
	if s.Leader != "" {
		recovered = 1
	}
	emit("registrar/log/recovered", recovered)
	emit("registrar/log/leaderless_secs", n.peers.LeaderlessFor().Seconds()) // for this voter
	emit("registrar/queued_operations", float64(n.registrar.waiting.Load()))
	emit("registrar/stalled_secs", n.registrar.stalled().Seconds())
}

// noteWritten logs those decisions of the leader, which is this node, that an operator will look for.
func (n *Node) noteWritten(op *registry.Op) {
	if lost := op.GetMarkAgentUnreachable(); lost != nil {
		n.noteGivenUp(lost.GetAgentId().GetValue())
	}
	if c := op.GetFrameworkConnected(); c.GetSilent() {
		id, name := c.GetFrameworkId().GetValue(), ""
		n.quorum.Read(func(s *registry.State) { name = s.Framework(id).GetInfo().GetName() })
		n.log.Warn("framework does not answer its offers: it is offered one agent at a time until it does", "framework_id", id, "name", name)
	}
}

// noteGivenUp logs that the leader, which is this node, waits for an agent no more.
func (n *Node) noteGivenUp(id string) {
	var a *registry.Agent
	n.quorum.Read(func(s *registry.State) { a = s.Agent(id) })
	facts := []any{"agent_id", id, "host", a.GetInfo().GetHostname(), "name", n.peers.NameOf(identity.PeerID(a.GetPeerId()))}
	if d, known := n.mesh.Directory().Node(identity.PeerID(a.GetPeerId())); known && !d.Alive {
		facts = append(facts, "silent_for", time.Since(d.LastSeen).Round(time.Second))
	}
	n.log.Warn("agent given up: its tasks are unreachable until it is back", facts...)
}
