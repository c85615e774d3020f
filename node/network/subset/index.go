package subset

import (
	"cmp"
	"hash/maphash"
	"runtime"
	"strings"
	"sync"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/node/network/sets"
)

// Topic identifies a list in the Index. A selection can change only if one of the topics that it has read changes.
type Topic struct {
	kind     kind
	cell     uint32
	of, site string
}

type kind uint8

// The comments give the meaning of Topic.of, and the content.
const (
	everywhere    kind = iota // the common entries, the voters, and services with literal VIPs or ports on all nodes
	bySelector                // the selector of a published port: the services that have such a port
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
	inDomain                  // a domain: the services directly in it
	belowDomain               // a domain: the services at any depth
	usedTLDs                  // a domain: its entry in netmap.Scope.TLDs
	belowPath                 // an entry of allowFrom: the workloads that it matches
	admitting                 // an entry of allowFrom: the workloads that have it
)

func keyTopic(k netmap.Key) Topic { return Topic{kind: byKey, of: string(k)} }

func compareTopics(a, b Topic) int {
	if a.kind != b.kind {
		return cmp.Compare(a.kind, b.kind)
	}
	return cmp.Or(strings.Compare(a.of, b.of), strings.Compare(a.site, b.site), cmp.Compare(a.cell, b.cell))
}

// list is the content of a topic.
type list struct {
	topic     Topic
	digest    uint64 // the sum of the digests of everything that a selection can read from the list
	nodes     sets.Set[*node]
	workloads sets.Set[*workload]
	tasks     sets.Set[*task]
	pools     sets.Set[*pool]
	labels    []string
}

// entry is an encoded entry of the map. The zero value stands for none.
type entry struct {
	key    string
	value  []byte
	digest uint64
}

// Index holds the whole map, arranged by topic. It is safe for concurrent use.
type Index struct {
	mu     sync.RWMutex
	lists  map[Topic]*list
	ranges netmap.Ranges
	common map[string]entry // the ranges and the groups, which every node gets

	nodes     map[netmap.NodeID]*node
	voters    []netmap.NodeID
	counts    nodeCounts
	summary   nodeSummary
	siteCells map[string]uint32 // only for the sites that are split

	workloads   map[workloadID]*workload
	tlds        sets.Counts[string] // see countTLDs
	tasks       map[string]*task    // by the key of the entry
	tasksByNode sets.Multi[netmap.NodeID, *task]
	pools       map[poolClass]*pool

	idleSelectors chan *selector
	pendingUpdate
}

// pendingUpdate is the state of one call of Apply.
type pendingUpdate struct {
	table          *replica.Table
	edited         map[*list]uint64 // the digest that each list had before
	staleWorkloads sets.Set[*workload]
	staleTasks     sets.Set[*task]
	stalePools     sets.Set[*pool]
}

var seed = maphash.MakeSeed()

func hash[T comparable](v T) uint64 { return maphash.Comparable(seed, v) }

// NewIndex indexes a whole map. table holds its entries.
func NewIndex(m *netmap.Map, table *replica.Table, voters []netmap.NodeID) *Index {
	x := &Index{
		lists: map[Topic]*list{}, common: map[string]entry{}, nodes: map[netmap.NodeID]*node{},
		counts:    nodeCounts{sites: sets.Counts[string]{}, hostDomains: sets.Counts[string]{}, hostLabels: sets.Counts[int]{}},
		workloads: map[workloadID]*workload{}, tlds: sets.Counts[string]{}, tasks: map[string]*task{},
		tasksByNode: sets.Multi[netmap.NodeID, *task]{}, pools: map[poolClass]*pool{},
		idleSelectors: make(chan *selector, runtime.NumCPU()),
	}
	x.Apply(replica.Compare(&netmap.Map{}, m), table, voters)
	return x
}

// ChangedTopics is the set of topics whose content an update has changed.
type ChangedTopics map[Topic]bool

// HasNode reports whether a node or its tasks have changed.
func (c ChangedTopics) HasNode(id netmap.NodeID) bool {
	return c[keyTopic(netmap.NodeKey(id))] || c[Topic{kind: nodeTasks, of: string(id)}]
}

// Apply updates the index to the next version of the map, whose entries are in table.
func (x *Index) Apply(d replica.Delta, table *replica.Table, voters []netmap.NodeID) ChangedTopics {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.pendingUpdate = pendingUpdate{table: table, edited: map[*list]uint64{}}
	defer func() { x.pendingUpdate = pendingUpdate{} }()
	if d.Ranges != nil {
		x.applyRanges(*d.Ranges)
	}
	for id := range d.Groups {
		x.applyCommonEntry(replica.GroupKey(id))
	}
	x.applyNodes(d.Nodes, voters)
	x.applyServices(d.Services)
	x.applyTasks(d)
	for _, w := range x.staleWorkloads.Items() {
		x.updateWorkload(w)
	}
	for _, t := range x.staleTasks.Items() {
		x.unlistTask(t)
		x.listTask(t)
	}
	for _, p := range x.stalePools.Items() {
		x.updatePool(p)
	}
	changed := ChangedTopics{}
	for l, before := range x.edited {
		if l.digest != before {
			changed[l.topic] = true
		}
		if l.digest == 0 {
			delete(x.lists, l.topic)
		}
	}
	return changed
}

// Map returns a copy of the indexed map, without its groups.
func (x *Index) Map() *netmap.Map {
	x.mu.RLock()
	defer x.mu.RUnlock()
	m := &netmap.Map{
		Ranges: x.ranges, Nodes: map[netmap.NodeID]*netmap.Node{}, Services: map[string]*netmap.Service{},
		JobTasks: map[string]*netmap.JobTask{},
	}
	for id, n := range x.nodes {
		m.Nodes[id] = n.Node
	}
	byService := map[*workload][]netmap.Backend{}
	for _, t := range x.tasks {
		if w := t.workload; w.isJob {
			m.JobTasks[t.Task] = new(*t.job)
		} else {
			byService[w] = append(byService[w], *t.Backend)
		}
	}
	for _, w := range x.workloads {
		if !w.isJob {
			m.Services[w.name] = w.WithBackends(byService[w])
		}
	}
	return m
}

func (x *Index) applyRanges(next netmap.Ranges) {
	for _, t := range x.tasks {
		if x.ranges.Contains(t.Address) != next.Contains(t.Address) {
			x.staleTasks.Add(t)
		}
	}
	for id, w := range x.workloads {
		if x.ranges.IsVIP(w.VIP) != next.IsVIP(w.VIP) {
			x.unlistWorkload(x.editWorkload(id))
		}
	}
	x.ranges = next
	x.applyCommonEntry(replica.RangesKey)
}

func (x *Index) applyCommonEntry(key string) {
	e := x.readEntry(key)
	x.edit(Topic{kind: everywhere}).digest += e.digest - x.common[key].digest
	if e.value == nil {
		delete(x.common, key)
	} else {
		x.common[key] = e
	}
}

func (x *Index) readEntry(key string) entry {
	value := x.table.Get(key)
	if value == nil {
		return entry{}
	}
	return entry{key, value, hash([2]uint64{hash(key), maphash.Bytes(seed, value)})}
}

var emptyList list

func (x *Index) get(t Topic) *list { return cmp.Or(x.lists[t], &emptyList) }

// edit returns a list that the caller is about to change.
func (x *Index) edit(t Topic) *list {
	l := x.lists[t]
	if l == nil {
		l = &list{topic: t}
		x.lists[t] = l
	}
	if _, edited := x.edited[l]; !edited {
		x.edited[l] = l.digest
	}
	return l
}
