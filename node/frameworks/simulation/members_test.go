package simulation

import (
	"encoding/json"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/replacement"
	"muster/offers"
	"muster/offers/registry"
)

// This file imitates package membership: the admission of nodes, their removal, and declared replacements.

// replacementGrace is how long a replacement waits for the old machine. It is shorter than replacement.GracePeriod, so
// that it expires during short simulations.
const replacementGrace = 8 * time.Second

func (w *world) TrustedLabels(agent string) map[string]string {
	return w.registry.Member(w.registry.Agent(agent).GetPeerId()).GetAssignment().GetLabels()
}

func (w *world) IsConfined(peer string) bool {
	return w.registry.Secured() && !registry.MayVote(w.roles[peer])
}

func (w *world) IsRemoved(peer string) bool { return w.registry.MemberRemoved(peer) }

func (w *world) Replacement(agent, host string) (successor string, declared bool) {
	return replacement.Find(w.registry, agent, host)
}

func (w *world) ReadmittedWorkers() map[string]string {
	return placement.FindReadmittedWorkers(w.registry)
}

// commit applies an operation that the master has not proposed.
func (w *world) commit(op *registry.Op) {
	must(op, w.registry.Apply(op))
	w.input(offers.Committed{Op: op})
}

// role returns the node role. With the setting "workers", n0 is the only node that may vote.
func (n *node) role() string {
	if n.index > 0 && n.w.scenario.has("workers") {
		return registry.RoleWorker
	}
	return registry.RoleAny
}

// putMember stores the node's record with the given assignment, which may be nil.
func (n *node) putMember(assignment *registry.Assignment) {
	m := &registry.AdmitMember{
		PeerId: new(n.peer()), Name: &n.name, Role: new(n.role()), Assignment: assignment,
		TokenId: new("token"), Joined: new(n.w.now.UnixNano()),
	}
	if old := n.w.registry.Member(n.peer()); old != nil {
		m.TokenId, m.Joined = old.TokenId, old.Joined
	} else if n.w.roles[n.peer()] != "" { // a restored state has readmitted the node by its certificate
		m.TokenId = nil
	}

	n.w.roles[n.peer()] = n.role()
	n.w.registry.PutMember(m)
	n.w.input(offers.Committed{Op: &registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: m}}})
}

func (w *world) removeMember(peer string) {
	if w.registry.Member(peer) != nil {
		w.commit(&registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: &peer}}})
	}
}

// join admits the node if it is no member yet, and reports whether it may connect.
func (n *node) join() bool {
	w := n.w
	if w.registry.Member(n.peer()) != nil || w.scenario.has("no-members") {
		return true
	}
	old := n.predecessor()
	if old == nil {
		n.removeNamesakes()
		n.putMember(nil)
		return true
	}

	// The old member is removed first, and its agent must be gone before the new one may use its name.
	if w.now.Sub(n.declaredAt) < replacementGrace {
		return false
	}
	w.removeMember(old.Peer)
	for _, a := range w.registry.Agents() {
		if a.GetPeerId() == old.Peer && a.GetStatus() != registry.Agent_GONE {
			return false
		}
	}

	n.removeNamesakes()
	n.putMember(nil)
	old.Successor = n.peer()
	w.storeReplacement(old)
	return true
}

// removeNamesakes does what an admin must do before a confined node can have the name of a lost machine.
func (n *node) removeNamesakes() {
	if n.role() != registry.RoleWorker {
		return
	}
	for _, m := range n.w.registry.Members() {
		if m.GetName() == n.name {
			n.w.removeMember(m.GetPeerId())
		}
	}
}

// predecessor returns the declaration for which the machine has a join token, or nil.
func (n *node) predecessor() *replacement.Record {
	stored := n.w.registry.Entry(replacement.Store, n.replaces)
	if stored == nil {
		return nil
	}
	var r replacement.Record
	mustDecode(string(stored), &r)
	return &r
}

func (w *world) storeReplacement(r *replacement.Record) {
	entry := &registry.Entry{Store: new(replacement.Store), Key: &r.Peer, Value: must(json.Marshal(r))}
	w.commit(registry.UpdateEntriesOp(entry))
}

// declareReplacement destroys the machine, and gives a new one the token from `muster node replace`.
func (n *node) declareReplacement(step) {
	old := n.peer()
	if n.w.registry.Member(old) == nil {
		return
	}
	n.replace()
	n.replaces = old
	n.declaredAt = n.w.now
	n.w.storeReplacement(&replacement.Record{Peer: old, Name: n.name, Hostname: n.name, Role: n.role()})
}
