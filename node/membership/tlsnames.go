package membership

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"muster/node/feature"
	"muster/node/problems"
	"muster/offers/registry"
	"muster/p2p/directory"
)

// tlsNamesStore holds the space-separated names in each member's API certificate, by peer ID. The directory is not
// enough: it lacks tls_names and full host names, and a new leader has no record of a member that is down.
const tlsNamesStore = "tls-names"

// tlsNames keeps the confined members of a secured cluster from getting certificates for the names of other nodes.
type tlsNames struct {
	directory *directory.Directory

	mu      sync.Mutex
	term    *feature.Term              // the term in which the maps were loaded
	byPeer  map[string][]string        // includes writes that are not committed yet
	holders map[string]map[string]bool // peer IDs by name
	removed []*registry.Entry          // deletions of former members' records, for the next write

	lastRemoval []string // the most recently removed member, if any, at the last deleteFormerMembers
}

// foldTLSName returns the same text for all spellings that a TLS client treats as one name.
func foldTLSName(name string) string {
	if strings.Contains(name, ":") { // an IPv4 address has only one spelling
		if ip, err := netip.ParseAddr(name); err == nil {
			return ip.WithZone("").Unmap().String()
		}
	}
	return strings.ToLower(name)
}

func isLoopbackName(name string) bool {
	ip, err := netip.ParseAddr(name)
	return name == "localhost" || err == nil && ip.IsLoopback()
}

// claim returns the requested names that a member may use, and records them. The names must be valid.
func (t *tlsNames) claim(ctx context.Context, term *feature.Term, peer string, requested []string) ([]string, error) {
	var granted []string
	var writes []*registry.Entry
	t.read(term, func(s *registry.State) {
		for _, name := range requested {
			if name = foldTLSName(name); isLoopbackName(name) || t.mayClaim(s, peer, name) && !isOtherMemberName(s, peer, name) {
				granted = append(granted, name)
			}
		}
		t.set(peer, slices.DeleteFunc(slices.Clone(granted), isLoopbackName))
		if value := strings.Join(t.byPeer[peer], " "); value != string(s.Entry(tlsNamesStore, peer)) {
			entry := &registry.Entry{Store: new(tlsNamesStore), Key: &peer, Value: []byte(value)}
			writes, t.removed = append(t.removed, entry), nil
		}
	})
	if len(writes) == 0 {
		return granted, nil
	}
	return granted, term.Commit(ctx, registry.UpdateEntriesOp(writes...))
}

// isOtherMemberName reports whether peer cannot use a folded name because another member has it. A peer that may vote
// can use any name.
func isOtherMemberName(s *registry.State, peer, name string) bool {
	return !registry.MayVote(s.Member(peer).GetRole()) && slices.ContainsFunc(s.MembersNamed(name), func(m *registry.AdmitMember) bool {
		return foldTLSName(m.GetName()) == name && m.GetPeerId() != peer
	})
}

// Trusted labels with which an admin approves host names for the certificate of a confined member.
const (
	tlsNameLabel   = "tls-name"   // one name; the keys of further names have a suffix, as in tls-name.2
	tlsDomainLabel = "tls-domain" // the member's own name in this domain
)

// isApprovedName reports whether a folded name is an address, the member's name or in its labels. Any other name could
// later be given to a service or a load balancer. Addresses change without an admin, and NAT hides them from the leader.
func isApprovedName(m *registry.AdmitMember, name string) bool {
	own := name == foldTLSName(m.GetName())
	for key, value := range m.GetAssignment().GetLabels() {
		kind, _, _ := strings.Cut(key, ".")
		if kind == tlsNameLabel && name == foldTLSName(value) ||
			kind == tlsDomainLabel && name == foldTLSName(m.GetName()+"."+value) ||
			kind == tlsDomainLabel && own && strings.HasSuffix(name, "."+foldTLSName(value)) {
			return true
		}
	}
	_, err := netip.ParseAddr(name)
	return err == nil || (own && !strings.Contains(name, "."))
}

// findUnapprovedNames returns the confined members whose certificates cannot have their own name, because it has a dot.
func findUnapprovedNames(s *registry.State) (nodes []problems.Node) {
	if !s.Secured() {
		return nil
	}
	for _, m := range s.Members() {
		if !registry.MayVote(m.GetRole()) && !isApprovedName(m, foldTLSName(m.GetName())) {
			nodes = append(nodes, problems.Node{Peer: m.GetPeerId(), Name: m.GetName()})
		}
	}
	return nodes
}

func (t *tlsNames) mayClaim(s *registry.State, peer, name string) bool {
	self := s.Member(peer)
	switch {
	case self == nil:
		return false
	case registry.MayVote(self.GetRole()): // it can obtain the CA key anyway
		return true
	case strings.HasSuffix(name, ".mesos"), !isApprovedName(self, name):
		return false
	}
	ownName := foldTLSName(self.GetName()) == name
	for holder := range t.holders[name] {
		switch other := s.Member(holder); {
		case other == nil, holder == peer:
		case other.GetRole() == registry.RoleGateway && self.GetRole() == registry.RoleGateway: // may share a load balancer
		case !ownName || other.GetRole() != registry.RoleWorker:
			return false
		}
	}
	// A confined member chooses what it publishes, so its record cannot take a name away from another member.
	established := ownName || t.holders[name][peer]
	return !slices.ContainsFunc(t.directory.FindByName(name), func(d directory.Node) bool {
		other := s.Member(string(d.Peer))
		return other != nil && string(d.Peer) != peer && (!established || registry.MayVote(other.GetRole()))
	})
}

// listGranted returns the names in the certificates of all members, in no particular order.
func (t *tlsNames) listGranted(term *feature.Term) (names []string) {
	t.read(term, func(*registry.State) { names = slices.Collect(maps.Keys(t.holders)) })
	return names
}

// read calls f with the lock held and the maps loaded.
func (t *tlsNames) read(term *feature.Term, f func(*registry.State)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	term.Read(func(s *registry.State) {
		if t.term != term {
			t.term, t.byPeer, t.holders, t.removed = term, map[string][]string{}, map[string]map[string]bool{}, nil
			for peer, names := range s.Entries(tlsNamesStore) {
				t.set(peer, strings.Fields(string(names)))
			}
			t.deleteFormerMembers(s)
		} else if !slices.Equal(t.lastRemoval, s.RemovedMembers(1)) {
			t.deleteFormerMembers(s)
		}
		f(s)
	})
}

func (t *tlsNames) deleteFormerMembers(s *registry.State) {
	t.lastRemoval = slices.Clone(s.RemovedMembers(1))
	for peer := range t.byPeer {
		if s.Member(peer) == nil {
			t.set(peer, nil)
			delete(t.byPeer, peer)
			t.removed = append(t.removed, &registry.Entry{Store: new(tlsNamesStore), Key: &peer})
		}
	}
}

func (t *tlsNames) set(peer string, names []string) {
	for _, name := range t.byPeer[peer] {
		if delete(t.holders[name], peer); len(t.holders[name]) == 0 {
			delete(t.holders, name)
		}
	}
	t.byPeer[peer] = names
	for _, name := range names {
		if t.holders[name] == nil {
			t.holders[name] = map[string]bool{}
		}
		t.holders[name][peer] = true
	}
}
