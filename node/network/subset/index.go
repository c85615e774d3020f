package subset

import (
	"cmp"
	"hash/maphash"
	"runtime"
	"sync"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/node/network/sets"
)

// Topic identifies a list in the Index. A selection can change only if one of the topics that it has read changes.
type Topic uint64

// topicKey holds the parts from which a Topic is hashed.
type topicKey struct {
	kind     kind
	cell     uint32
	of, site string
}

type kind uint8

// The comments give the meaning of topicKey.of, and the content.
const (
	everywhere    kind = iota // the common entries, the voters, and services with literal VIPs or ports on all nodes
	bySelector                // the selector of a published port: the services that have such a port
	ingressNodes              // the nodes that run the ingress
	byKey                     // the value of a netmap.Key, with its kind as the site: what it names
	byMachine                 // an address: the site's nodes that have it
	siteLayout                // the number of cells of the site
	siteNodes                 // a cell's nodes; in the site's only cell, also the large services and the other tasks
	nodeTasks                 // a node ID: its tasks
	localNeeds                // a node ID: see countLocalNeed
	firstAtSite               // a node ID: no list; changes when its task brings a service to the site
	allTasks                  // a workload: its tasks
	hostPortTasks             // a workload: its tasks that accept connections to their machine's address at the site
	siteTasks                 // a large workload: its tasks at the site
	serviceAtSite             // a large service: its tasks at a site that is not split
	outsideTasks              // a large workload: its tasks without a cluster address
	servicePools              // a large service: its pools at the site, or in the cluster
	sparePools                // a pool: the pool of its tasks outside the site
	poolTasks                 // a pool: the tasks of a cell
	subcellTasks              // a cluster-wide pool: the tasks of a subcell
	cellHosts                 // a cluster-wide pool: the nodes of a cell's tasks
	inDomain                  // a domain: the services directly in it
	largeDomain               // a domain: whether it has more than maxDomainNames names
	belowDomain               // a domain: the services at any depth
	usedTLDs                  // a domain: its entry in netmap.Scope.TLDs
	belowPath                 // an entry of allowFrom: the workloads that it matches
	admitting                 // an entry of allowFrom: the workloads that have it
)

func keyTopic(k netmap.Key) topicKey {
	keyKind, value := k.Split()
	return topicKey{kind: byKey, of: value, site: keyKind}
}

// nodeTopic is the keyTopic of a netmap.NodeKey, but does not allocate.
func nodeTopic(id netmap.NodeID) topicKey {
	return topicKey{kind: byKey, of: string(id), site: netmap.KindNode}
}

func (k topicKey) topic() Topic { return Topic(hash(k)) }

// list is the content of a topic.
type list struct {
	topic     Topic
	digest    uint64 // the sum of the digests of everything that a selection can read from the list
	nodes     sets.Set[*node]
	workloads sets.Set[*workload]
	tasks     sets.Set[*task]
	hostsOf   sets.Set[*task] // a selection reads only their nodes
	pools     sets.Set[*pool]
	labels    []string

	edits uint64 // the number of updates that have touched the list

	// These fields are set only during Apply.
	edited       bool
	urgent       bool // see ChangedTopics
	digestBefore uint64
}

// Index holds the whole map, arranged by topic. It is safe for concurrent use.
type Index struct {
	mu     sync.RWMutex
	table  *replica.Table
	lists  map[Topic]*list
	ranges netmap.Ranges
	common map[string]*replica.Entry // the ranges and the groups, which every node gets

	nodes     map[netmap.NodeID]*node
	voters    []netmap.NodeID
	counts    nodeCounts
	summary   nodeSummary
	siteCells map[string]uint32 // only for the sites that are split

	workloads   map[workloadID]*workload
	domainNames sets.Counts[string] // see countNames
	tlds        sets.Counts[string] // see countTLDs
	tasks       map[string]*task    // by the key of the entry
	tasksByNode sets.Multi[netmap.NodeID, *task]
	localNeeds  sets.Counts[localNeed]
	pools       map[poolClass]*pool

	idleSelectors chan *selector
	pendingUpdate
}

// pendingUpdate is the state of one call of Apply.
type pendingUpdate struct {
	edited         []*list
	staleWorkloads sets.Set[*workload]
	staleTasks     sets.Set[*task]
	stalePools     sets.Set[*pool]
	firstAtSite    []netmap.NodeID
}

var seed = maphash.MakeSeed()

func hash[T comparable](v T) uint64 { return maphash.Comparable(seed, v) }

// NewIndex indexes a whole map. table holds its entries.
func NewIndex(m *netmap.Map, table *replica.Table, voters []netmap.NodeID) *Index {
	x := &Index{
		lists: map[Topic]*list{}, common: map[string]*replica.Entry{}, nodes: map[netmap.NodeID]*node{},
		counts:    nodeCounts{sites: sets.Counts[string]{}, hostDomains: sets.Counts[string]{}, hostLabels: sets.Counts[int]{}},
		workloads: map[workloadID]*workload{}, tlds: sets.Counts[string]{}, tasks: map[string]*task{},
		tasksByNode: sets.Multi[netmap.NodeID, *task]{}, pools: map[poolClass]*pool{},
		domainNames: sets.Counts[string]{}, localNeeds: sets.Counts[localNeed]{},
		idleSelectors: make(chan *selector, runtime.NumCPU()),
	}
	x.Apply(replica.Compare(&netmap.Map{}, m), table, voters)
	return x
}

// ChangedTopics holds the topics whose content an update has changed. The value is false if a node that reads the
// topic can wait for the change: it has only added nodes, or affects only tasks that the node does not use yet. A task
// that is in use and moves to another topic is urgent, because its readers have to subscribe to that topic.
type ChangedTopics map[Topic]bool

// HasNode reports whether a node has changed, or the entries that it needs for its tasks.
func (c ChangedTopics) HasNode(id netmap.NodeID) bool {
	keys := [...]topicKey{nodeTopic(id), {kind: localNeeds, of: string(id)}, {kind: firstAtSite, of: string(id)}}
	for _, k := range keys {
		if _, changed := c[k.topic()]; changed {
			return true
		}
	}
	return false
}

// Apply updates the index to the next version of the map, whose entries are in table.
func (x *Index) Apply(d replica.Delta, table *replica.Table, voters []netmap.NodeID) ChangedTopics {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.table = table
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
	changed := make(ChangedTopics, len(x.edited))
	for _, l := range x.edited {
		if l.digest != l.digestBefore {
			changed[l.topic] = l.urgent
		}
		l.edited, l.urgent = false, false
		if l.digest == 0 {
			delete(x.lists, l.topic)
		}
	}
	for _, id := range x.firstAtSite {
		changed[topicKey{kind: firstAtSite, of: string(id)}.topic()] = false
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
	e := x.table.Entry(key)
	x.edit(topicKey{kind: everywhere}).digest += e.Digest() - x.common[key].Digest()
	if e == nil {
		delete(x.common, key)
	} else {
		x.common[key] = e
	}
}

var emptyList list

func (x *Index) get(t Topic) *list { return cmp.Or(x.lists[t], &emptyList) }

// edit returns a list that the caller is about to change urgently.
func (x *Index) edit(k topicKey) *list { return x.editList(x.editMembers(k)) }

// editList is like edit for a list that exists.
func (x *Index) editList(l *list) *list {
	x.markEdited(l).urgent = true
	return l
}

// editMembers returns a list to which the caller is about to add a node, or whose tasks it is about to change. The
// tasks determine whether that is urgent.
func (x *Index) editMembers(k topicKey) *list {
	t := k.topic()
	l := x.lists[t]
	if l == nil {
		l = &list{topic: t}
		x.lists[t] = l
	}
	return x.markEdited(l)
}

func (x *Index) markEdited(l *list) *list {
	if !l.edited {
		l.edited = true
		l.edits++
		l.digestBefore = l.digest
		x.edited = append(x.edited, l)
	}
	return l
}
