package agentguard

import (
	"errors"
	"slices"
	"time"

	"muster/offers/claim"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// acceptPeriod is how long an admin's decision to trust a node's next registration lasts.
const acceptPeriod = time.Hour

// errNotAccepted closes the link, so the node continues as if it were offline. A rejection would stop its restarts, and
// a registration without its work would make the schedulers conclude that its volumes are lost.
var errNotAccepted = errors.New("the node has work without proofs of placement: " + acceptHint)

// BeginConversion must be called before an admin secures the cluster. The members are fully trusted until then, so each
// may register once without proofs, within acceptPeriod. A restored snapshot gives them no such right.
func (g *Guard) BeginConversion() {
	if t := g.term.Load(); t != nil && !t.secured() {
		t.converting.Store(true)
	}
}

// AwaitsAcceptance reports whether a node cannot register until an admin accepts its work.
func (g *Guard) AwaitsAcceptance(peer string) (awaits bool) {
	if t := g.term.Load(); t != nil {
		_, awaits = t.awaitingAdmin.Load(peer)
	}
	return awaits
}

// holdUnproven reports whether a registration must wait for an admin, and records that.
func (l *agentLink) holdUnproven(r *protocol.Register, v verifier) bool {
	id := r.GetAgent().GetId().GetValue()
	var known *registry.Agent
	l.term.Read(func(s *registry.State) { known = s.Agent(id) })
	needsNoProof := func(c claim.Claim) bool {
		return c.Name == claim.AgentName && (id == "" || known.GetPeerId() == l.peer)
	}
	// The master must tell an agent that is gone to kill its tasks.
	if known.GetStatus() == registry.Agent_GONE || v.proves(slices.DeleteFunc(claim.Reported(r), needsNoProof)...) {
		return false
	}
	if _, logged := l.term.awaitingAdmin.Swap(l.peer, true); !logged {
		l.term.guard.cfg.Log.Warn("an agent's registration waits for an admin", "peer", l.peer, "err", errNotAccepted)
	}
	return true
}
