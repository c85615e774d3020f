package subset

import (
	"hash/maphash"
	"maps"
	"net/netip"
	"slices"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/p2p/tunnel"
)

const maxHostDomains = 64

// Topic identifies a list in the Index. A selection can change only if one of the topics that it has read changes.
type Topic struct {
	kind     kind
	cell     uint32
	of, site string
}

type kind uint8

// The comments give the meaning of Topic.of, and the content.
const (
	everywhere    kind = iota // the voters, and the services with literal VIPs or published ports
	ingressNodes              // the nodes that run the ingress
	byKey                     // a netmap.Key: the nodes and workloads that it names
	byMachine                 // an address: the site's nodes that have it
	siteLayout                // the number of cells of the site
	siteNodes                 // the nodes of a cell of the site, and their tasks if it is the only cell
	nodeTasks                 // a node ID: its tasks
	allTasks                  // a workload: its tasks
	hostPortTasks             // a workload: its tasks that accept connections to their machine's address at the site
	siteTasks                 // a large workload: its tasks at the site
	outsideTasks              // a large workload: its tasks without a cluster address
	servicePools              // a large service: its pools at the site, or in the cluster
	sparePools                // a pool: the pool of its tasks outside the site
	poolTasks                 // a pool: the tasks of a cell
	unknownTasks              // has a digest while the leader does not know the tasks of some node
	inDomain                  // a domain: the services directly in it
	belowDomain               // a domain: one service at any depth
	usedTLDs                  // a domain: its entry in netmap.Scope.TLDs
	belowPath                 // an entry of allowFrom: the workloads that it matches
	admitting                 // an entry of allowFrom: the workloads that have it
)

// list is the content of a topic.
type list struct {
	digest    uint64 // covers everything that a selection can read from the list
	nodes     []*node
	workloads []*workload
	tasks     []*task
	pools     []pool
	labels    []string
	cells     uint32
}

type node struct {
	*netmap.Node
	id     netmap.NodeID
	entry  string
	digest uint64
}

// Index holds one version of the whole map, arranged by topic. It is immutable.
type Index struct {
	table       *replica.Table
	lists       map[Topic]*list
	nodes       map[netmap.NodeID]*node
	common      []string // the entries that every node gets
	hostDomains []string
	hostLabels  int
}

var seed = maphash.MakeSeed()

func hash[T comparable](v T) uint64 { return maphash.Comparable(seed, v) }

func keyTopic(k netmap.Key) Topic { return Topic{kind: byKey, of: string(k)} }

// NewIndex indexes a whole map. table holds its entries.
func NewIndex(m *netmap.Map, table *replica.Table, voters []netmap.NodeID) *Index {
	x := &Index{
		table: table, lists: make(map[Topic]*list, 6*len(m.Nodes)), nodes: make(map[netmap.NodeID]*node, len(m.Nodes)),
		common: replica.CommonKeys(m),
	}
	x.hostDomains, x.hostLabels = summarizeHostnames(m)
	common := x.edit(Topic{kind: everywhere})
	common.digest = hash(x.hostLabels)
	for _, entry := range x.common {
		common.digest += x.digest(entry)
	}
	for _, domain := range x.hostDomains {
		common.digest += hash(domain)
	}
	x.splitSites(m, voters)
	for id, n := range m.Nodes {
		x.addNode(m.Ranges, id, n)
	}
	for _, id := range voters {
		if n := x.nodes[id]; n != nil {
			common.addNode(n)
		}
	}
	x.addWorkloads(m)
	return x
}

// Differs reports whether a topic has different content in the two indexes.
func (x *Index) Differs(old *Index, t Topic) bool { return x.get(t).digest != old.get(t).digest }

// NodeDiffers reports whether a node or its tasks differ between the two indexes.
func (x *Index) NodeDiffers(old *Index, id netmap.NodeID) bool {
	return x.Differs(old, keyTopic(netmap.NodeKey(id))) || x.Differs(old, Topic{kind: nodeTasks, of: string(id)})
}

func (x *Index) digest(entry string) uint64 {
	return hash([2]uint64{hash(entry), maphash.Bytes(seed, x.table.Get(entry))})
}

var emptyList list

func (x *Index) get(t Topic) *list {
	if l := x.lists[t]; l != nil {
		return l
	}
	return &emptyList
}

func (x *Index) edit(t Topic) *list {
	l := x.lists[t]
	if l == nil {
		l = &list{}
		x.lists[t] = l
	}
	return l
}

func (l *list) addNode(n *node) { l.nodes, l.digest = append(l.nodes, n), l.digest+n.digest }
func (l *list) addTask(t *task) { l.tasks, l.digest = append(l.tasks, t), l.digest+t.digest }

func (l *list) addWorkload(w *workload) {
	l.workloads, l.digest = append(l.workloads, w), l.digest+w.digest
}

// cellsFor returns the number of cells for a number of nodes. It is a power of two, so that it rarely changes.
func cellsFor(nodes int) uint32 {
	cells := uint32(1)
	for int(cells)*netmap.CellSize < nodes {
		cells *= 2
	}
	return cells
}

// splitSites splits the large sites that have a voter. Any other site could fetch nothing while its uplink is down.
func (x *Index) splitSites(m *netmap.Map, voters []netmap.NodeID) {
	sizes := map[string]int{}
	for _, n := range m.Nodes {
		sizes[n.Site]++
	}
	for _, id := range voters {
		if n := m.Nodes[id]; n != nil && sizes[n.Site] > netmap.CellSize {
			cells := cellsFor(sizes[n.Site])
			x.lists[Topic{kind: siteLayout, site: n.Site}] = &list{cells: cells, digest: uint64(cells)}
		}
	}
}

// siteCells returns zero for a site that is not split.
func (x *Index) siteCells(site string) uint32 {
	return x.get(Topic{kind: siteLayout, site: site}).cells
}

func (x *Index) addNode(ranges netmap.Ranges, id netmap.NodeID, mapped *netmap.Node) {
	n := &node{Node: mapped, id: id, entry: replica.NodeKey(id)}
	x.nodes[id], n.digest = n, x.digest(n.entry)
	if n.TasksUnknown {
		x.edit(Topic{kind: unknownTasks}).digest = 1
	}
	keyID := tunnel.KeyID(n.Key)
	keys := []netmap.Key{netmap.NodeKey(id), netmap.HostKey(n.Hostname), netmap.SenderKey(keyID[:])}
	for _, block := range n.Blocks {
		keys = append(keys, ranges.AddressKey(block.Addr()))
	}
	for _, k := range keys {
		x.edit(keyTopic(k)).addNode(n)
	}
	x.edit(Topic{kind: byMachine, of: n.Machine.String(), site: n.Site}).addNode(n)
	x.edit(Topic{kind: siteNodes, site: n.Site, cell: id.Cell(x.siteCells(n.Site))}).addNode(n)
	if n.Ingress {
		x.edit(Topic{kind: ingressNodes}).addNode(n)
	}
}

// summarizeHostnames returns the HostDomains and HostLabels of a netmap.Scope.
func summarizeHostnames(m *netmap.Map) (_ []string, labels int) {
	domains := map[string]bool{}
	for _, n := range m.Nodes {
		if _, notAddress := netip.ParseAddr(n.Hostname); notAddress != nil && n.Hostname != "" {
			domains[netmap.HostDomain(n.Hostname)] = true
			labels = max(labels, netmap.CountLabels(n.Hostname))
		}
	}
	if len(domains) > maxHostDomains {
		return []string{netmap.AnyDomain}, labels
	}
	return slices.Sorted(maps.Keys(domains)), labels
}
