package host

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/identity"
)

// A machine that was made from the disk of another has its identity, too. Each of the two
// would end the other's connections for ever, and both would vote. What tells them from a
// node that was started anew is that the earlier process comes back.

// processes are those that a member greeted from, by when they began.
type processes struct {
	now, last int64
	twin      int64 // it is turned away
}

// isNewProcess notes the process that a peer has greeted from, and says whether it is another one
// than before. Its answer came after the other had greeted: it lives.
func (h *Host) isNewProcess(p peer.ID, process int64) bool {
	anew, twin := h.roster.greetedFrom(p, process)
	if twin {
		h.log.Warn("two machines have the same identity, the later one is turned away", "peer", identity.PeerOf(p))
	}
	return anew
}

func (r *roster) greetedFrom(p peer.ID, process int64) (anew, twin bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	of := r.processes[p]
	if process == of.now {
		return false, false
	}
	if twin = process == of.last; twin {
		of.twin = max(of.now, of.last)
	}
	of.now, of.last = process, of.now
	r.processes[p] = of
	return true, twin
}

// isDuplicate says whether this process is to be turned away; 0 is a member that does not run, and
// only asks (Meet).
func (r *roster) isDuplicate(p peer.ID, process int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return process != 0 && r.processes[p].twin == process
}
