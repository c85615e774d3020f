package events

import (
	"cmp"
	"net/url"
	"regexp"
	"sync"

	"muster/node/feature"
	"muster/node/users/audit"
	"muster/offers/lib/recent"
	"muster/offers/lib/shorten"
	"muster/offers/mesos"
	"muster/offers/registry"
)

const (
	maxName      = 64   // bytes
	keptDeparted = 1000 // names of removed members
)

// idPattern matches the words that can be the ID of a peer, an agent or a framework.
var idPattern = regexp.MustCompile(`[\w-]{20,}`)

// names resolves IDs. It also knows the members that were removed a moment ago, because the records of their removal
// arrive afterwards. It is safe for concurrent use.
type names struct {
	terms *feature.Terms

	mu       sync.Mutex
	members  map[string]string // by peer ID
	departed recent.Map[string, string]
}

// load reads the members at the start of a term.
func (n *names) load() {
	members := map[string]string{}
	n.terms.Read(func(s *registry.State) {
		for _, m := range s.Members() {
			members[m.GetPeerId()] = s.MemberName(m.GetPeerId())
		}
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	n.members = members
}

// addMember reports whether the member is new.
func (n *names) addMember(peer, name string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, known := n.members[peer]
	n.members[peer] = name
	return !known
}

// removeMember reports whether the peer was a member.
func (n *names) removeMember(peer string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	name, known := n.members[peer]
	if known {
		n.departed.Put(peer, name, keptDeparted)
		delete(n.members, peer)
	}
	return known
}

// ofPeer returns a member's name, or "".
func (n *names) ofPeer(peer string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if name, known := n.members[peer]; known {
		return name
	}
	name, _ := n.departed.Get(peer)
	return name
}

// ofAgent returns the name of an agent's node, or "".
func (n *names) ofAgent(id string) string {
	var peer string
	n.terms.Read(func(s *registry.State) { peer = s.Agent(id).GetPeerId() })
	return n.ofPeer(peer)
}

// framework returns a registered or recently removed framework, or nil.
func (n *names) framework(id string) (info *mesos.FrameworkInfo) {
	n.terms.Read(func(s *registry.State) {
		if info = s.Framework(id).GetInfo(); info != nil {
			return
		}
		for _, ended := range s.CompletedFrameworks() {
			if ended.GetInfo().GetId().GetValue() == id {
				info = ended.GetInfo()
			}
		}
	})
	return info
}

// in returns the names of the IDs in a request.
func (n *names) in(r audit.Record) url.Values {
	found := url.Values{}
	for _, id := range idPattern.FindAllString(r.Action+" "+r.Target, -1) {
		if name := cmp.Or(n.ofPeer(id), n.ofAgent(id), n.framework(id).GetName()); name != "" {
			found.Set(id, shorten.Text(name, maxName))
		}
	}
	return found
}
