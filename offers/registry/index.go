package registry

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// The leader looks up names and peers for each node that joins. Without indexes, a mass join would take quadratic time.
var (
	memberNames    = &indexedField[*AdmitMember]{func(m *AdmitMember) string { return foldName(m.GetName()) }}
	agentHostnames = &indexedField[*Agent]{func(a *Agent) string { return foldName(a.GetInfo().GetHostname()) }}
	agentPeers     = &indexedField[*Agent]{(*Agent).GetPeerId}
)

// MembersNamed returns the members that have a name. It ignores case, a final dot and the spelling of an IP address.
func (s *State) MembersNamed(name string) []*AdmitMember {
	return s.members.find(memberNames, foldName(name))
}

// AgentsWithHostname returns the agents that have a hostname, which is compared as in MembersNamed.
func (s *State) AgentsWithHostname(name string) []*Agent {
	return s.agents.find(agentHostnames, foldName(name))
}

// AgentsOfPeer returns a node's current and earlier agents, sorted by ID.
func (s *State) AgentsOfPeer(peer string) []*Agent { return s.agents.find(agentPeers, peer) }

func foldName(name string) string {
	name = strings.TrimSuffix(name, ".")
	if ip, err := netip.ParseAddr(name); err == nil {
		return ip.WithZone("").Unmap().String()
	}
	return strings.ToLower(strings.ToUpper(name)) // some letters have two lowercase forms
}

// indexedField is a field by which the values of a sortedMap can be found.
type indexedField[V any] struct{ of func(V) string }

// index maps each content of a field to the keys of the values that have it.
type index map[string]map[string]bool

func (x index) add(content, key string) {
	if x[content] == nil {
		x[content] = map[string]bool{}
	}
	x[content][key] = true
}

// find returns the values whose field has the given content, sorted by key. The first call builds the field's index, so
// followers and clones do not pay for it.
func (m *sortedMap[V]) find(field *indexedField[V], content string) (found []V) {
	if m.indexes == nil {
		m.indexes = map[*indexedField[V]]index{}
	}
	if m.indexes[field] == nil {
		m.indexes[field] = index{}
		for key, value := range m.byKey {
			m.indexes[field].add(field.of(value), key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(m.indexes[field][content])) {
		found = append(found, m.byKey[key])
	}
	return found
}

// unindex removes a key's current value, if any, from the indexes.
func (m *sortedMap[V]) unindex(key string) {
	value, exists := m.byKey[key]
	if !exists {
		return
	}
	for field, x := range m.indexes {
		content := field.of(value)
		if delete(x[content], key); len(x[content]) == 0 {
			delete(x, content)
		}
	}
}
