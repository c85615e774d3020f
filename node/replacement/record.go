package replacement

import (
	"encoding/json"
	"slices"

	"muster/offers/registry"
)

// Store names the records in the replicated state. The key is the peer ID of the replaced member.
const Store = "replacements"

// Record is an admin's declaration that a member is to be replaced.
type Record struct {
	// These fields describe the member, because they are needed after its removal.
	Peer     string            `json:"peer"`
	Name     string            `json:"name"`
	Hostname string            `json:"hostname"`
	Role     string            `json:"role"`
	Pool     string            `json:"pool,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`

	Tokens    []string `json:"tokens"`              // IDs of the join tokens; only one of them can be used
	Force     bool     `json:"force,omitempty"`     // replace the member even if it responds
	Returned  bool     `json:"returned,omitempty"`  // the member has responded, so an admin must declare it lost again
	Successor string   `json:"successor,omitempty"` // peer ID of the new machine, once it has joined
}

// Refresh copies the current role, pool and labels of the member, unless it has been removed.
func (r *Record) Refresh(s *registry.State) {
	if m := s.Member(r.Peer); m != nil {
		r.Role, r.Pool, r.Labels = m.GetRole(), m.GetAssignment().GetPool(), m.GetAssignment().GetLabels()
	}
}

// Find reports whether a replacement was declared for the machine of an agent with the given hostname. It returns the
// agent ID of the new machine, once that has registered.
//
// An agent that belongs to no member is matched by its hostname. Its record may have expired, or its first replacement
// may have been lost too.
func Find(s *registry.State, agent, hostname string) (successor string, declared bool) {
	peer := s.Agent(agent).GetPeerId()
	for key, value := range s.Entries(Store) {
		if key != peer && s.Member(peer) != nil {
			continue
		}
		var r Record
		readable := json.Unmarshal(value, &r) == nil // an unreadable record still prevents empty starts
		if key == peer || readable && r.Hostname == hostname {
			declared, successor = true, max(successor, admittedAgent(s, r.Successor))
		}
	}
	return successor, declared
}

// Predecessors returns the peer IDs of all machines that each machine has replaced, directly or not.
func Predecessors(s *registry.State) map[string][]string {
	replaced := map[string]string{}
	for peer, value := range s.Entries(Store) {
		if r := (Record{}); json.Unmarshal(value, &r) == nil && r.Successor != "" {
			replaced[r.Successor] = peer
		}
	}
	all := map[string][]string{}
	for peer, old := range replaced {
		for ; old != "" && !slices.Contains(all[peer], old); old = replaced[old] {
			all[peer] = append(all[peer], old)
		}
	}
	return all
}

func admittedAgent(s *registry.State, peer string) string {
	if s.Member(peer) == nil {
		return ""
	}
	for _, a := range s.Agents() {
		if a.GetPeerId() == peer && a.GetStatus() == registry.Agent_ADMITTED {
			return a.GetInfo().GetId().GetValue()
		}
	}
	return ""
}
