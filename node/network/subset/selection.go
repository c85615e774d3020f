package subset

import (
	"slices"

	"muster/node/netmap"
	"muster/node/network/replica"
)

// Selection is the part of the map that one node should hold.
type Selection struct {
	Topics []Topic // the topics on which the entries depend, in sorted order
	// PreferWhole means that the entries that every node needs are too many to copy for each node of a large cluster.
	PreferWhole bool

	selector *selector
}

// Held is the part of the map that a node has been sent. It shares the entries with the index, so it costs one pointer
// per entry. The zero value is empty.
type Held struct {
	entries     replica.Part // ends with the scope
	scopeDigest uint64
}

// Part returns the entries, including the scope.
func (h *Held) Part() replica.Part { return h.entries }

// entrySet holds the entries of a selection, and the buffers for comparing them with those that a node holds.
type entrySet struct {
	entries  replica.Part            // without the scope
	selected map[*replica.Entry]bool // has a key for each of entries
	added    map[*replica.Entry]bool
	replaced map[string]*replica.Entry
	changes  replica.Entries

	encodedScope *replica.Entry // set on first use
	scopeDigest  uint64
}

// addEntry reports whether e is new. e may be nil.
func (s *entrySet) addEntry(e *replica.Entry) bool {
	if e == nil {
		return false
	}
	s.selected[e] = true
	if len(s.selected) == len(s.entries) {
		return false
	}
	s.entries = append(s.entries, e)
	return true
}

// takeSelector reuses the memory of a released selection if there is one. A change of one backend causes many
// selections, each with hundreds of entries, of which the leader keeps only the difference.
func (x *Index) takeSelector() *selector {
	select {
	case s := <-x.idleSelectors:
		return s
	default:
		return makeSelector()
	}
}

func makeSelector() *selector {
	return &selector{
		selected: map[*replica.Entry]bool{}, added: map[*replica.Entry]bool{},
		replaced: map[string]*replica.Entry{}, changes: replica.Entries{},
		services: map[*workload]bool{}, paths: map[pathUse]bool{},
		handled: map[netmap.Key]bool{}, hosts: map[string]bool{}, hostLists: map[uint64]bool{},
		largeClients: map[*workload]bool{}, usesHostPorts: map[*workload]bool{},
		scope: netmap.Scope{
			Services: map[string]netmap.Coverage{}, Spares: map[string][]netmap.NodeID{}, TLDs: map[string][]string{},
		},
	}
}

// Release lets a later selection reuse the memory of this one and of its updates. Calling it is optional.
func (sel Selection) Release() {
	s := sel.selector
	if s == nil || len(s.entries) > maxEntries {
		return
	}
	s.reset()
	select {
	case s.index.idleSelectors <- s:
	default:
	}
}

func (s *selector) reset() {
	clear(s.selected)
	clear(s.paths)
	clear(s.added)
	clear(s.replaced)
	clear(s.changes)
	clear(s.services)
	clear(s.handled)
	clear(s.hosts)
	clear(s.hostLists)
	clear(s.largeClients)
	clear(s.usesHostPorts)
	clear(s.scope.Services)
	clear(s.scope.Spares)
	clear(s.scope.TLDs)
	s.scope = netmap.Scope{
		Services: s.scope.Services, Spares: s.scope.Spares, TLDs: s.scope.TLDs,
		Keys: s.scope.Keys[:0], Domains: s.scope.Domains[:0],
	}
	s.entries = s.entries[:0]
	s.nodes = s.nodes[:0]
	s.topics = s.topics[:0]
	s.site = ""
	s.table = nil
	s.encodedScope = nil
}

// Len returns the number of entries.
func (sel Selection) Len() int {
	if sel.selector == nil {
		return 0
	}
	return len(sel.selector.entries) + 1
}

// Part returns the entries, including the scope. The result is valid until Release.
func (sel Selection) Part() replica.Part {
	return append(sel.selector.entries, sel.selector.scopeEntry(&Held{}))
}

// Entries returns the values of Part by key.
func (sel Selection) Entries() replica.Entries { return sel.Part().Entries() }

// LocalNode returns the encoded entry of the node that the selection is for, or nil.
func (sel Selection) LocalNode() []byte {
	return sel.selector.table.Get(replica.NodeKey(sel.selector.self))
}

// UpdateSince returns the update that turns old into the selection, and whether the node can wait for it. It compares
// pointers, and so reads only the entries that have changed. It may be called once, and its result is valid until
// Release.
func (sel Selection) UpdateSince(old *Held) (u replica.Update, canWait bool) {
	s := sel.selector
	s.selected[s.scopeEntry(old)] = true

	// Both lists are in nearly the same order, so most entries need no lookup.
	next := sel.Part()
	for _, e := range old.entries {
		switch {
		case len(next) > 0 && next[0] == e:
			next = next[1:]
		case s.added[e]: // it has only moved
			delete(s.added, e)
		case s.selected[e]:
			position := slices.Index(next, e)
			s.markAdded(next[:position])
			next = next[position+1:]
		default:
			s.replaced[e.Key] = e
			s.changes[e.Key] = nil
		}
	}
	s.markAdded(next)

	for e := range s.added {
		s.changes[e.Key] = e.Value
		if e.Equal(s.replaced[e.Key]) { // it has changed back, or belongs to a new index
			delete(s.changes, e.Key)
		}
	}
	u.Entries = s.changes
	return u, s.table.CanWaitReplacing(u, s.self, func(key string) *replica.Entry { return s.replaced[key] })
}

// CanWaitExceptForNewServices is like the result of UpdateSince, which must have been called. It ignores the scope and
// the entries of added services.
func (sel Selection) CanWaitExceptForNewServices() bool {
	s := sel.selector
	for key, value := range s.changes {
		isNewService := replica.IsServiceKey(key) && s.replaced[key] == nil
		if !isNewService && key != s.encodedScope.Key && !s.table.CanWaitFor(key, value, s.self, s.replaced[key]) {
			return false
		}
	}
	return true
}

func (s *entrySet) markAdded(entries replica.Part) {
	for _, e := range entries {
		s.added[e] = true
	}
}

// CopyTo records that a node holds the selection.
func (sel Selection) CopyTo(h *Held) {
	part := sel.Part()
	if len(part) < cap(h.entries)/4 {
		h.entries = nil
	}
	h.entries = append(slices.Delete(h.entries, 0, len(h.entries)), part...)
	h.scopeDigest = sel.selector.scopeDigest
}

// scopeEntry encodes the scope, unless old has the same one.
func (s *selector) scopeEntry(old *Held) *replica.Entry {
	if s.encodedScope != nil {
		return s.encodedScope
	}
	s.scopeDigest = digestOfScope(&s.scope)
	if len(old.entries) > 0 && old.scopeDigest == s.scopeDigest {
		s.encodedScope = old.entries[len(old.entries)-1]
	} else {
		s.encodedScope = replica.ScopeEntry(&s.scope)
	}
	return s.encodedScope
}

// digestOfScope covers all fields of a scope.
func digestOfScope(s *netmap.Scope) uint64 {
	var services uint64
	for name, coverage := range s.Services {
		services += hash([2]string{name, string(coverage)})
	}
	return hash([...]uint64{
		digestOfList(s.Keys), services, digestOfLists(s.Spares), digestOfList(s.Domains), digestOfLists(s.TLDs),
		uint64(s.HostLabels), digestOfList(s.HostDomains), uint64(s.Cells), hash(s.TasksUnknown),
	})
}

func digestOfList[T comparable](values []T) (digest uint64) {
	for _, v := range values {
		digest = hash([2]uint64{digest, hash(v)})
	}
	return digest
}

func digestOfLists[T comparable](lists map[string][]T) (digest uint64) {
	for name, values := range lists {
		digest += hash([2]uint64{hash(name), digestOfList(values)})
	}
	return digest
}
