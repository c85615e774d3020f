package subset

import (
	"cmp"
	"slices"

	"muster/node/netmap"
	"muster/node/network/replica"
)

// Cache holds the fragments of one node's last selection. The zero value is empty.
type Cache struct {
	site      string
	fragments map[*workload]*fragment
}

// fragment is what a node holds of a large service because it runs at the site: the site's backends and a fallback.
// With global services, fragments are most of a selection, and an update changes only a few of them.
type fragment struct {
	entries replica.Part // without those of nodes
	nodes   []*node      // those of the fallback
	hosts   []Topic      // see addFallback
	spares  []netmap.NodeID
	reads   []listVersion
}

// listVersion is a list as a fragment has read it. It counts edits instead of comparing digests, because an entry that
// has changed back is a new pointer.
type listVersion struct {
	topic Topic
	list  *list // nil if the topic was empty
	edits uint64
}

func (f *fragment) isCurrent(x *Index) bool {
	return !slices.ContainsFunc(f.reads, func(v listVersion) bool {
		if v.list == nil {
			return x.lists[v.topic] != nil
		}
		return v.list.edits != v.edits
	})
}

// addFragments adds the large services that run at the site.
func (s *selector) addFragments(services []*workload, cache *Cache) {
	if cache.fragments == nil || cache.site != s.site {
		*cache = Cache{site: s.site, fragments: map[*workload]*fragment{}}
	}

	// A stable order makes the comparison with the previous selection cheap.
	s.siteServices = append(s.siteServices[:0], services...)
	slices.SortFunc(s.siteServices, func(a, b *workload) int { return cmp.Compare(a.digest, b.digest) })
	for _, w := range s.siteServices {
		f := cache.fragments[w]
		if f == nil {
			f = &fragment{}
			cache.fragments[w] = f
			s.buildFragment(f, w)
		} else if !f.isCurrent(s.index) {
			s.buildFragment(f, w)
		}
		s.addFragment(f, w)
	}

	if len(cache.fragments) > len(services) {
		kept := make(map[*workload]*fragment, len(services))
		for _, w := range services {
			kept[w] = cache.fragments[w]
		}
		cache.fragments = kept
	}
}

// buildFragment uses an empty selector, so that the fragment does not depend on the rest of the selection.
func (s *selector) buildFragment(f *fragment, w *workload) {
	if s.scratch == nil {
		s.scratch = makeSelector()
	}
	b := s.scratch
	defer b.reset()
	b.index, b.slot = s.index, s.slot
	for _, t := range b.read(topicKey{kind: serviceAtSite, of: w.name, site: s.site}).tasks.Items() {
		b.addEntry(t.entry)
	}
	b.addEntry(w.entry)
	hosts := f.hosts[:0]
	if w.isUrgent() { // every backend may matter to access rules or names
		b.addSample(w) // b has no site, because a site that is not split has no pools
	} else {
		hosts = b.addFallback(w, s.site, hosts)
	}

	*f = fragment{
		entries: f.entries[:0], nodes: f.nodes[:0], hosts: hosts, spares: b.scope.Spares[w.name], reads: f.reads[:0],
	}
	f.nodes = append(f.nodes, b.nodes...)
	f.entries = append(f.entries, slices.DeleteFunc(b.entries, func(e *replica.Entry) bool {
		return slices.ContainsFunc(b.nodes, func(n *node) bool { return n.entry == e })
	})...)
	for _, t := range b.topics {
		f.reads = append(f.reads, listVersion{t, s.index.lists[t], s.index.get(t).edits})
	}
}

func (s *selector) addFragment(f *fragment, w *workload) {
	if len(f.hosts) == 0 { // otherwise a request adds the rest of the sample
		s.services[w] = true
	}
	s.scope.Services[w.name] = w.coverage
	for _, e := range f.entries {
		s.addEntry(e)
	}
	s.addNodes(f.nodes...)
	for _, topic := range f.hosts {
		s.addHosts(topic)
	}
	for _, id := range f.spares {
		s.addSpareNode(w, id)
	}
	for _, v := range f.reads {
		s.topics = append(s.topics, v.topic)
	}
}
