package subset

import (
	"maps"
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

// Selection is the part of the map that one node holds.
type Selection struct {
	Entries replica.Entries
	Topics  []Topic // the topics on which Entries depends
	// PreferWhole means that the entries that every node needs are too many to copy for each node of a large cluster.
	PreferWhole bool
}

// Select returns what a node needs for its tasks and its site, and what it has requested with keys. It returns false
// if the node should get the whole map instead.
func (x *Index) Select(self netmap.NodeID, keys []netmap.Key) (Selection, bool) {
	s := x.newSelector(self)
	if len(x.get(Topic{kind: siteNodes, site: s.site, cell: self.Cell(x.siteCells(s.site))}).nodes) > maxSiteNodes {
		return Selection{}, false
	}
	s.addCommon()
	preferWhole := len(s.entries) > maxCommonEntries
	s.addSite()
	s.addLocalTasks()
	s.addRequested(keys)
	return Selection{s.entries, slices.Collect(maps.Keys(s.topics)), preferWhole}, len(s.entries) <= maxEntries
}

// Lookup returns only the entries for keys. They form a valid map, which the node can merge into its own.
func (x *Index) Lookup(self netmap.NodeID, keys []netmap.Key) replica.Entries {
	local, s := x.newSelector(self), x.newSelector(self)
	local.addLocalTasks()
	s.largeClients = local.largeClients
	s.addRequested(keys)
	return s.entries
}

type selector struct {
	index *Index
	self  netmap.NodeID
	site  string

	entries      replica.Entries
	scope        netmap.Scope
	topics       map[Topic]bool
	nodes        map[netmap.NodeID]bool
	handled      map[netmap.Key]bool
	hosts        map[string]bool
	largeClients map[*workload]bool // see addClients
}

func (x *Index) newSelector(self netmap.NodeID) *selector {
	s := &selector{
		index: x, self: self, entries: replica.Entries{}, topics: map[Topic]bool{}, nodes: map[netmap.NodeID]bool{},
		handled: map[netmap.Key]bool{}, hosts: map[string]bool{}, largeClients: map[*workload]bool{},
		scope: netmap.Scope{
			Services: map[string]netmap.Coverage{}, Spares: map[string][]netmap.NodeID{}, TLDs: map[string][]string{},
		},
	}
	for _, n := range s.read(keyTopic(netmap.NodeKey(self))).nodes {
		s.site = n.Site
	}
	return s
}

// read returns a topic's content, and records that the selection depends on it.
func (s *selector) read(t Topic) *list {
	s.topics[t] = true
	return s.index.get(t)
}

func (s *selector) addEntry(key string) {
	if value := s.index.table.Get(key); value != nil {
		s.entries[key] = value
	}
}

func (s *selector) addNodes(nodes ...*node) {
	for _, n := range nodes {
		if n != nil && !s.nodes[n.id] {
			s.nodes[n.id] = true
			s.addEntry(n.entry)
		}
	}
}

// addTasks adds tasks with their nodes, because a backend without a node counts as outside the cluster network.
func (s *selector) addTasks(tasks ...*task) {
	for _, t := range tasks {
		s.addEntry(t.entry)
		s.addEntry(t.workload.entry)
		s.addNodes(t.host)
	}
}

// addService makes a service's virtual IP usable.
func (s *selector) addService(w *workload) {
	if w.entry == "" || s.scope.Services[w.name] != netmap.NameOnly {
		return
	}
	s.addEntry(w.entry)
	if s.scope.Services[w.name] = w.coverage; w.large {
		s.addSample(w)
	} else {
		s.addTasks(s.read(Topic{kind: allTasks, of: w.name}).tasks...)
	}
}

// addDomain adds the names of a group's services.
func (s *selector) addDomain(domain string) {
	if !slices.Contains(s.scope.Domains, domain) {
		s.scope.Domains = append(s.scope.Domains, domain)
		s.addTLDs(domain)
		for _, w := range s.read(Topic{kind: inDomain, of: domain}).workloads {
			s.addEntry(w.entry)
		}
	}
}

func (s *selector) addTLDs(domain string) {
	s.scope.TLDs[domain] = s.read(Topic{kind: usedTLDs, of: domain}).labels
}

func (s *selector) addCommon() {
	common := s.read(Topic{kind: everywhere})
	s.scope.HostDomains, s.scope.HostLabels = s.index.hostDomains, s.index.hostLabels
	s.scope.TasksUnknown = s.read(Topic{kind: unknownTasks}).digest != 0
	s.addTLDs(netmap.ServiceDomain)
	s.addNodes(common.nodes...)
	for _, key := range s.index.common {
		s.addEntry(key)
	}
	for _, w := range common.workloads {
		// A published port must work without a voter. A packet to a literal VIP would trigger no request, because it
		// does not reach the tunnel.
		s.addService(w)
	}
}

func (s *selector) addSite() {
	s.scope.Cells = s.read(Topic{kind: siteLayout, site: s.site}).cells
	cell := s.read(Topic{kind: siteNodes, site: s.site, cell: s.self.Cell(s.scope.Cells)})
	s.addNodes(cell.nodes...)
	s.addTasks(cell.tasks...)
	for _, t := range cell.tasks {
		s.addService(t.workload)
	}
}

func (s *selector) addLocalTasks() {
	usesHostPorts := map[*workload]bool{}
	for _, t := range s.read(Topic{kind: nodeTasks, of: string(s.self)}).tasks {
		w := t.workload
		usesHostPorts[w] = usesHostPorts[w] || t.usesHostPorts()
		s.addTasks(t)
		if !w.large || t.Locality == netmap.NodeLocal || len(w.Published) > 0 {
			s.addService(w)
		}
		if t.compose != nil {
			s.addKeys(t.compose.Keys()...)
		}
	}
	for w, hostPorts := range usesHostPorts {
		s.addIngress(w)
		s.addClients(w, hostPorts)
		s.addServers(w)
		for _, group := range pathPrefixes(w.ID) {
			if group != "" && group != w.ID { // in the task's DNS search list
				s.addDomain(netmap.ServiceName(group))
			}
		}
	}
}

// addIngress adds the ingress nodes for an exposed local workload, so that an idle one can take over without a voter.
// If there are many, it adds them only for allowFrom.
func (s *selector) addIngress(server *workload) {
	if len(server.Routes) == 0 {
		return
	}
	if nodes := s.read(Topic{kind: ingressNodes}).nodes; len(nodes) <= netmap.CellSize || len(server.AllowFrom) > 0 {
		s.addNodes(nodes...)
	}
}

// addClients adds the tasks that a local workload's allowFrom admits. Those of a large client are needed only on the
// nodes that are in the selection, because the tunnel accepts no packets from any other.
func (s *selector) addClients(server *workload, hostPorts bool) {
	for _, path := range server.clientPaths() {
		for _, w := range s.read(Topic{kind: belowPath, of: path}).workloads {
			if !w.large {
				s.addTasks(s.read(Topic{kind: allTasks, of: w.name}).tasks...)
				continue
			}
			s.largeClients[w] = true
			s.addTasks(s.read(Topic{kind: outsideTasks, of: w.name}).tasks...)
			if hostPorts { // connections to the machine's address bypass the tunnel
				s.addTasks(s.read(Topic{kind: siteTasks, of: w.name, site: s.site}).tasks...)
			}
		}
	}
}

func (s *selector) addLargeClients() {
	if len(s.largeClients) == 0 {
		return
	}
	for id := range s.nodes {
		for _, t := range s.read(Topic{kind: nodeTasks, of: string(id)}).tasks {
			if s.largeClients[t.workload] {
				s.addTasks(t)
			}
		}
	}
}

// addServers adds the tasks at the site that admit this machine's address because of a local client. The node must keep
// its other tasks from connecting to them.
func (s *selector) addServers(client *workload) {
	for _, path := range pathPrefixes(client.ID) {
		for _, w := range s.read(Topic{kind: admitting, of: path}).workloads {
			s.addTasks(s.read(Topic{kind: hostPortTasks, of: w.name, site: s.site}).tasks...)
		}
	}
}
