package subset

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/node/network/sets"
	"muster/p2p/tunnel"
)

const maxHostDomains = 64

type node struct {
	*netmap.Node
	id    netmap.NodeID
	entry *replica.Entry
	lists []*list
}

// applyNodes applies the changes of nodes and voters, and marks the tasks of the affected nodes as stale.
func (x *Index) applyNodes(changed map[netmap.NodeID]*netmap.Node, voters []netmap.NodeID) {
	var stale sets.Set[netmap.NodeID]
	for id, n := range changed {
		if old := x.nodes[id]; old != nil {
			x.unlistNode(old)
			x.countNode(old.Node, -1)
			delete(x.nodes, id)
		}
		if n != nil {
			x.nodes[id] = &node{Node: n, id: id, entry: x.table.Entry(replica.NodeKey(id))}
			x.countNode(n, 1)
		}
		stale.Add(id)
	}
	if !slices.Equal(x.voters, voters) {
		for _, id := range slices.Concat(x.voters, voters) {
			stale.Add(id)
		}
		x.voters = voters
	}
	if stale.Len() == 0 {
		return
	}
	x.splitSites(&stale)
	for _, id := range stale.Items() {
		if n := x.nodes[id]; n != nil {
			x.unlistNode(n)
			x.listNode(n)
		}
		x.staleTasks.AddAll(x.tasksByNode[id])
	}
	if summary := x.counts.summarize(); summary.digest != x.summary.digest {
		x.edit(topicKey{kind: everywhere}).digest += summary.digest - x.summary.digest
		x.summary = summary
	}
}

// nodeCounts holds the number of nodes with each property.
type nodeCounts struct {
	sites, hostDomains sets.Counts[string]
	hostLabels         sets.Counts[int]
	tasksUnknown       int
}

func (x *Index) countNode(n *netmap.Node, change int) {
	x.counts.sites.Add(n.Site, change)
	if _, notAddress := netip.ParseAddr(n.Hostname); notAddress != nil && n.Hostname != "" {
		x.counts.hostDomains.Add(netmap.HostDomain(n.Hostname), change)
		x.counts.hostLabels.Add(netmap.CountLabels(n.Hostname), change)
	}
	if n.TasksUnknown {
		x.counts.tasksUnknown += change
	}
}

// nodeSummary holds the fields of a netmap.Scope that describe all nodes.
type nodeSummary struct {
	hostDomains  []string
	hostLabels   int
	tasksUnknown bool
	digest       uint64
}

func (c nodeCounts) summarize() nodeSummary {
	s := nodeSummary{hostDomains: []string{netmap.AnyDomain}, tasksUnknown: c.tasksUnknown > 0}
	if len(c.hostDomains) <= maxHostDomains {
		s.hostDomains = slices.Sorted(maps.Keys(c.hostDomains))
	}
	for labels := range c.hostLabels {
		s.hostLabels = max(s.hostLabels, labels)
	}
	s.digest = hash(fmt.Sprintf("%q %d %t", s.hostDomains, s.hostLabels, s.tasksUnknown))
	return s
}

// cellsFor returns the number of cells for a number of nodes. It is a power of two, so that it rarely changes.
func cellsFor(nodes int) uint32 {
	cells := uint32(1)
	for int(cells)*netmap.CellSize < nodes {
		cells *= 2
	}
	return cells
}

// slotOf returns a number whose remainder is a node's cell, for any result of cellsFor.
func slotOf(id netmap.NodeID) uint32 { return id.Cell(1 << 31) }

// splitSites splits the large sites that have a voter. Any other site could fetch nothing while its uplink is down.
// If the number of a site's cells changes, its nodes are added to stale.
func (x *Index) splitSites(stale *sets.Set[netmap.NodeID]) {
	old := x.siteCells
	x.siteCells = map[string]uint32{}
	for _, id := range x.voters {
		if n := x.nodes[id]; n != nil && x.counts.sites[n.Site] > netmap.CellSize {
			x.siteCells[n.Site] = cellsFor(x.counts.sites[n.Site])
		}
	}
	if maps.Equal(old, x.siteCells) {
		return
	}
	for site := range union(old, x.siteCells) {
		x.edit(topicKey{kind: siteLayout, site: site}).digest = uint64(x.siteCells[site])
	}
	for id, n := range x.nodes {
		if old[n.Site] != x.siteCells[n.Site] {
			stale.Add(id)
		}
	}
}

func (x *Index) listNode(n *node) {
	keyID := tunnel.KeyID(n.Key)
	keys := []netmap.Key{netmap.NodeKey(n.id), netmap.HostKey(n.Hostname), netmap.SenderKey(keyID[:])}
	for _, block := range n.Blocks {
		keys = append(keys, netmap.Ranges{}.AddressKey(block.Addr()))
	}
	for _, k := range keys {
		x.editMembers(keyTopic(k)).addNode(n)
	}
	x.editMembers(topicKey{kind: byMachine, of: n.Machine.String(), site: n.Site}).addNode(n)
	x.editMembers(topicKey{kind: siteNodes, site: n.Site, cell: n.id.Cell(x.siteCells[n.Site])}).addNode(n)
	if n.Ingress {
		x.editMembers(topicKey{kind: ingressNodes}).addNode(n)
	}
	if slices.Contains(x.voters, n.id) {
		x.editMembers(topicKey{kind: everywhere}).addNode(n)
	}
}

func (l *list) addNode(n *node) {
	if l.nodes.Add(n) {
		l.digest += n.entry.Digest()
		n.lists = append(n.lists, l)
	}
}

func (x *Index) unlistNode(n *node) {
	for _, l := range n.lists {
		x.editList(l).nodes.Remove(n)
		l.digest -= n.entry.Digest()
	}
	n.lists = nil
}
