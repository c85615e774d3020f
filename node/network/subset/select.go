package subset

import (
	"slices"

	"muster/node/netmap"
	"muster/node/network/replica"
)

// Limits of a selection. Above them, the whole map costs the leader less, because all followers share one copy of it.
const (
	maxEntries       = 4096
	maxSiteNodes     = 128
	maxCommonEntries = 512
)

// maxDomainNames is the size up to which the node of a task holds all names of the task's group. Each of them costs
// every such node an update, and makes all its other updates more expensive.
const maxDomainNames = 512

// Select returns what a node needs for its tasks and its site, and what it has requested with keys. It returns false
// if the node should get the whole map instead.
func (x *Index) Select(self netmap.NodeID, keys []netmap.Key) (Selection, bool) {
	return x.SelectCached(self, keys, &Cache{})
}

// SelectCached is like Select, but reuses the unchanged fragments of the node's previous selection.
func (x *Index) SelectCached(self netmap.NodeID, keys []netmap.Key, cache *Cache) (Selection, bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	s := x.newSelector(self)
	cell := topicKey{kind: siteNodes, site: s.site, cell: s.slot % max(1, x.siteCells[s.site])}
	if x.get(cell.topic()).nodes.Len() > maxSiteNodes {
		return Selection{}, false
	}
	s.addCommon()
	s.addPublished()
	preferWhole := len(s.entries) > maxCommonEntries
	s.addSite(cache)
	s.addLocalTasks()
	s.addRequested(keys)
	slices.Sort(s.topics)
	return Selection{slices.Compact(s.topics), preferWhole, s}, len(s.entries) < maxEntries
}

// Lookup returns only the entries for keys. They form a valid map, which the node can merge into its own.
func (x *Index) Lookup(self netmap.NodeID, keys []netmap.Key) replica.Entries {
	x.mu.RLock()
	defer x.mu.RUnlock()
	local, s := x.newSelector(self), x.newSelector(self)
	local.addLocalTasks()
	s.largeClients = local.largeClients
	s.addRequested(keys)
	return Selection{selector: s}.Entries()
}

type selector struct {
	index *Index
	table *replica.Table // the version of the map that the index had
	self  netmap.NodeID
	site  string
	slot  uint32 // see slotOf

	entrySet
	scope         netmap.Scope
	topics        []Topic
	nodes         []*node
	services      map[*workload]bool // those whose backends or sample have been added
	paths         map[pathUse]bool
	handled       map[netmap.Key]bool
	hosts         map[string]bool
	hostLists     map[uint64]bool    // by digest; see addHosts
	largeClients  map[*workload]bool // see addClients
	usesHostPorts map[*workload]bool // has a key for each local workload

	scratch      *selector // builds fragments
	siteServices []*workload
}

func (x *Index) newSelector(self netmap.NodeID) *selector {
	s := x.takeSelector()
	s.index, s.table = x, x.table
	s.self, s.slot = self, slotOf(self)
	for _, n := range s.read(nodeTopic(self)).nodes.Items() {
		s.site = n.Site
	}
	return s
}

// read returns a topic's content, and records that the selection depends on it.
func (s *selector) read(k topicKey) *list {
	t := k.topic()
	s.topics = append(s.topics, t)
	return s.index.get(t)
}

func (s *selector) addNodes(nodes ...*node) {
	for _, n := range nodes {
		if n != nil && s.addEntry(n.entry) {
			s.nodes = append(s.nodes, n)
		}
	}
}

// addTasks adds tasks with their nodes, because a backend without a node counts as outside the cluster network.
func (s *selector) addTasks(tasks ...*task) {
	for _, t := range tasks {
		if s.addEntry(t.entry) {
			s.addEntry(t.workload.entry)
			s.addNodes(t.host)
		}
	}
}

// addService makes a service's virtual IP usable.
func (s *selector) addService(w *workload) {
	if w.isJob || s.services[w] {
		return
	}
	s.addEntry(w.entry)
	s.services[w] = true
	s.scope.Services[w.name] = w.coverage
	if w.large {
		s.addSample(w)
	} else {
		s.addTasks(s.read(topicKey{kind: allTasks, of: w.name}).tasks.Items()...)
	}
}

// addDomain adds the names of a group's services.
func (s *selector) addDomain(domain string) {
	if !slices.Contains(s.scope.Domains, domain) {
		s.scope.Domains = append(s.scope.Domains, domain)
		s.addTLDs(domain)
		for _, w := range s.read(topicKey{kind: inDomain, of: domain}).workloads.Items() {
			s.addEntry(w.entry)
		}
	}
}

func (s *selector) addTLDs(domain string) {
	s.scope.TLDs[domain] = s.read(topicKey{kind: usedTLDs, of: domain}).labels
}

func (s *selector) addCommon() {
	common := s.read(topicKey{kind: everywhere})
	all := s.index.summary
	s.scope.HostDomains, s.scope.HostLabels, s.scope.TasksUnknown = all.hostDomains, all.hostLabels, all.tasksUnknown
	s.addTLDs(netmap.ServiceDomain)
	s.addNodes(common.nodes.Items()...)
	for _, e := range s.index.common {
		s.addEntry(e)
	}
	for _, w := range common.workloads.Items() {
		// A published port must work without a voter. A packet to a literal VIP would trigger no request, because it
		// does not reach the tunnel.
		s.addService(w)
	}
}

// addPublished adds the services whose ports are open on some nodes, including this one.
func (s *selector) addPublished() {
	for _, n := range s.read(nodeTopic(s.self)).nodes.Items() {
		for _, key := range n.Selectors {
			for _, w := range s.read(topicKey{kind: bySelector, of: key}).workloads.Items() {
				s.addService(w)
			}
		}
	}
}

func (s *selector) addSite(cache *Cache) {
	s.read(topicKey{kind: siteLayout, site: s.site})
	s.scope.Cells = s.index.siteCells[s.site]
	cell := s.read(topicKey{kind: siteNodes, site: s.site, cell: s.slot % max(1, s.scope.Cells)})
	s.addNodes(cell.nodes.Items()...)
	for _, t := range cell.tasks.Items() {
		s.addEntry(t.entry) // its node is in the cell, and addService adds its service
		s.addService(t.workload)
	}
	s.addFragments(cell.workloads.Items(), cache)
}

func (s *selector) addLocalTasks() {
	for _, t := range s.read(topicKey{kind: nodeTasks, of: string(s.self)}).tasks.Items() {
		w := t.workload
		s.usesHostPorts[w] = s.usesHostPorts[w] || t.usesHostPorts
		s.addTasks(t)
		if !w.large || t.isNodeLocal || len(w.Published) > 0 {
			s.addService(w)
		}
		if c := t.compose(); c != nil {
			s.addKeys(c.Keys()...)
		}
	}
	for w, hostPorts := range s.usesHostPorts {
		s.addIngress(w)
		s.addClients(w, hostPorts)
		s.addServers(w)
		for _, domain := range w.domains {
			s.addSearchDomain(domain)
		}
	}
}

// addSearchDomain adds the domain of a local task's group. The names of a large one are fetched on demand.
func (s *selector) addSearchDomain(domain string) {
	if _, added := s.scope.TLDs[domain]; added {
		return
	}
	s.read(topicKey{kind: largeDomain, of: domain})
	if s.index.isLargeDomain(domain) {
		s.addTLDs(domain)
	} else {
		s.addDomain(domain)
	}
}

// addIngress adds the ingress nodes for an exposed local workload, so that an idle one can take over without a voter.
// If there are many, it adds them only for allowFrom.
func (s *selector) addIngress(server *workload) {
	if len(server.Routes) == 0 {
		return
	}
	nodes := s.read(topicKey{kind: ingressNodes}).nodes.Items()
	if len(nodes) <= netmap.CellSize || len(server.AllowFrom) > 0 {
		s.addNodes(nodes...)
	}
}

// pathUse is a way in which a selection reads the workloads of a path. The workloads of one group share their paths.
type pathUse struct {
	kind      kind
	path      string
	hostPorts bool
}

func (s *selector) isFirstUse(use pathUse) bool {
	if s.paths[use] {
		return false
	}
	s.paths[use] = true
	return true
}

// addClients adds the tasks that a local workload's allowFrom admits. Those of a large client are needed only on the
// nodes that are in the selection, because the tunnel accepts no packets from any other.
func (s *selector) addClients(server *workload, hostPorts bool) {
	for _, path := range server.clientPaths() {
		if !s.isFirstUse(pathUse{belowPath, path, hostPorts}) {
			continue
		}
		for _, w := range s.read(topicKey{kind: belowPath, of: path}).workloads.Items() {
			if !w.large {
				s.addTasks(s.read(topicKey{kind: allTasks, of: w.name}).tasks.Items()...)
				continue
			}
			s.largeClients[w] = true
			s.addTasks(s.read(topicKey{kind: outsideTasks, of: w.name}).tasks.Items()...)
			if hostPorts { // connections to the machine's address bypass the tunnel
				s.addTasks(s.read(topicKey{kind: siteTasks, of: w.name, site: s.site}).tasks.Items()...)
			}
		}
	}
}

func (s *selector) addLargeClients() {
	if len(s.largeClients) == 0 {
		return
	}
	for _, n := range s.nodes {
		for _, t := range s.read(topicKey{kind: nodeTasks, of: string(n.id)}).tasks.Items() {
			if s.largeClients[t.workload] {
				s.addTasks(t)
			}
		}
	}
}

// addServers adds the tasks at the site that admit this machine's address because of a local client. The node must keep
// its other tasks from connecting to them.
func (s *selector) addServers(client *workload) {
	for _, path := range client.paths {
		if !s.isFirstUse(pathUse{kind: admitting, path: path}) {
			continue
		}
		for _, w := range s.read(topicKey{kind: admitting, of: path}).workloads.Items() {
			s.addTasks(s.read(topicKey{kind: hostPortTasks, of: w.name, site: s.site}).tasks.Items()...)
		}
	}
}
