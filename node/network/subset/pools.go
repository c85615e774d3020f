package subset

import (
	"fmt"
	"slices"

	"muster/node/netmap"
	"muster/node/network/sets"
)

// maxPortSets limits the sets of virtual ports that get their own pools. There are two during an update that changes a
// port, but one for each task if the ports are random.
const maxPortSets = 8

func (w *workload) hasPoolsByPorts() bool { return w.large && len(w.portSets) <= maxPortSets }

// poolClass holds the properties that the members of a pool share.
type poolClass struct {
	service string
	site    string // empty for the whole cluster
	state   netmap.State
	ports   uint64
	outside bool
}

// pool is a set of interchangeable backends of a large service. A client gets one cell of each pool that it may use.
type pool struct {
	class    poolClass // not set in a spare pool
	name     string
	listedIn topicKey
	members  sets.Set[*task]
	nodes    sets.Counts[netmap.NodeID]
	cells    uint32 // zero while the pool is not listed

	editedCells sets.Set[uint32]
	onlySites   map[uint32]string   // for each cell that is entirely at one site
	siteCounts  sets.Counts[string] // the values of onlySites
	spares      map[string]*pool    // for each of those sites, the members outside it
}

func newPool(name string, listedIn topicKey) *pool {
	return &pool{
		name: name, listedIn: listedIn, nodes: sets.Counts[netmap.NodeID]{},
		onlySites: map[uint32]string{}, siteCounts: sets.Counts[string]{}, spares: map[string]*pool{},
	}
}

func (p *pool) cellTopic(cell uint32) topicKey {
	return topicKey{kind: poolTasks, of: p.name, cell: cell}
}

// isClusterWide is false for the pool of a site and for a spare pool.
func (p *pool) isClusterWide() bool { return p.class.service != "" && p.class.site == "" }

func (p *pool) digest() uint64 { return hash(p.cellTopic(p.cells)) }

// joinPools adds a task of a large service to the pools for the whole cluster and for its site.
func (x *Index) joinPools(t *task) {
	w := t.workload
	// The .mesos name of a service with a locality comes from the map, and falls back to unready instances.
	usable := t.State == netmap.Ready || t.State == netmap.Unready && (w.FailOpen || t.Locality != "")
	if !usable || t.Locality == netmap.NodeLocal {
		return
	}
	c := poolClass{service: w.name, state: t.State, outside: t.host == nil}
	if w.hasPoolsByPorts() {
		c.ports = t.portSet()
	}
	if t.Locality == "" {
		x.joinPool(c, t)
	}
	if t.host != nil && x.siteCells[t.host.Site] > 0 {
		c.site = t.host.Site
		x.joinPool(c, t)
	}
}

func (x *Index) joinPool(c poolClass, t *task) {
	p := x.pools[c]
	if p == nil {
		p = newPool(fmt.Sprintf("%q %q %s %x %t", c.service, c.site, c.state, c.ports, c.outside),
			topicKey{kind: servicePools, of: c.service, site: c.site})
		p.class, x.pools[c] = c, p
	}
	x.addToPool(p, t)
	x.stalePools.Add(p)
	t.pools = append(t.pools, p)
}

func (x *Index) addToPool(p *pool, t *task) {
	if !p.members.Add(t) {
		return
	}
	p.nodes.Add(t.Node, 1)
	if p.cells > 0 {
		x.addToCell(p, t)
	}
	for site, spare := range p.spares {
		if t.host.Site != site {
			x.addToPool(spare, t)
		}
	}
}

func (x *Index) removeFromPool(p *pool, t *task) {
	if !p.members.Remove(t) {
		return
	}
	p.nodes.Add(t.Node, -1)
	if p.cells > 0 {
		x.removeFromCell(p, t)
	}
	for _, spare := range p.spares {
		x.removeFromPool(spare, t)
	}
}

func (x *Index) addToCell(p *pool, t *task) {
	cell := t.slot % p.cells
	p.editedCells.Add(cell)
	x.editMembers(p.cellTopic(cell)).addTask(t)
	if !p.hasSubcells() {
		return
	}
	x.editMembers(p.subcellTopic(t.slot % (p.cells * subcells))).addTask(t)

	hosts := x.editMembers(p.hostsTopic(cell))
	hosts.hostsOf.Add(t)
	hosts.digest += t.host.entry.Digest()
}

func (x *Index) removeFromCell(p *pool, t *task) {
	cell := t.slot % p.cells
	p.editedCells.Add(cell)
	x.editMembers(p.cellTopic(cell)).removeTask(t)
	if !p.hasSubcells() {
		return
	}
	x.editMembers(p.subcellTopic(t.slot % (p.cells * subcells))).removeTask(t)

	hosts := x.editMembers(p.hostsTopic(cell))
	hosts.hostsOf.Remove(t)
	hosts.digest -= t.host.entry.Digest()
	hosts.urgent = hosts.urgent || x.nodes[t.Node] != t.host // the node has changed or has been removed
}

// updatePool adapts a pool's cells and spare pools to its members.
func (x *Index) updatePool(p *pool) {
	x.resizePool(p, len(p.nodes))
	if p.isClusterWide() && !p.class.outside {
		x.updateSparePools(p)
	}
	if p.cells == 0 {
		delete(x.pools, p.class)
	}
}

// resizePool splits a pool into the cells for a number of nodes. With none, it removes the pool from all lists.
func (x *Index) resizePool(p *pool, nodes int) {
	cells := min(cellsFor(nodes), uint32(nodes))
	if cells == p.cells {
		return
	}
	l := x.edit(p.listedIn)
	if p.cells > 0 {
		l.pools.Remove(p)
		l.digest -= p.digest()
		for _, t := range p.members.Items() {
			x.removeFromCell(p, t)
		}
	}
	p.cells = cells
	if p.cells > 0 {
		l.pools.Add(p)
		l.digest += p.digest()
		for _, t := range p.members.Items() {
			x.addToCell(p, t)
		}
	}
}

// updateSparePools provides backends at other sites for the cells of p that are entirely at one site.
func (x *Index) updateSparePools(p *pool) {
	for _, cell := range p.editedCells.Take() {
		if site, ok := p.onlySites[cell]; ok {
			delete(p.onlySites, cell)
			p.siteCounts.Add(site, -1)
		}
		if site, ok := onlySite(x.get(p.cellTopic(cell).topic()).tasks.Items()); ok {
			p.onlySites[cell] = site
			p.siteCounts.Add(site, 1)
		}
	}
	for site := range p.siteCounts {
		if p.spares[site] != nil {
			continue
		}
		p.spares[site] = newPool(p.name+" outside "+site, topicKey{kind: sparePools, of: p.name, site: site})
		for _, t := range p.members.Items() {
			if t.host.Site != site {
				x.addToPool(p.spares[site], t)
			}
		}
	}
	for site, spare := range p.spares {
		if p.siteCounts[site] > 0 {
			x.resizePool(spare, len(spare.nodes))
		} else {
			x.resizePool(spare, 0)
			delete(p.spares, site)
		}
	}
}

// onlySite returns the site of the tasks, if they all have the same.
func onlySite(tasks []*task) (string, bool) {
	if len(tasks) == 0 || tasks[0].host == nil {
		return "", false
	}
	site := tasks[0].host.Site
	return site, !slices.ContainsFunc(tasks, func(t *task) bool { return t.host.Site != site })
}

// portSet returns a digest of the task's virtual ports.
func (t *task) portSet() (digest uint64) {
	for _, p := range t.Ports {
		digest += hash(netmap.Port{Protocol: p.Protocol, Virtual: p.Virtual})
	}
	return digest
}

// addSample adds the local node's cell of each pool of a large service.
func (s *selector) addSample(w *workload) {
	for _, site := range slices.Compact([]string{s.site, ""}) {
		for _, p := range s.read(topicKey{kind: servicePools, of: w.name, site: site}).pools.Items() {
			s.addCell(w, p)
		}
	}
}

func (s *selector) addCell(w *workload, p *pool) {
	tasks := s.localCell(p)
	s.addTasks(tasks...)
	if only, ok := onlySite(tasks); ok && p.isClusterWide() {
		s.addSpares(w, topicKey{kind: sparePools, of: p.name, site: only})
	}
}

func (s *selector) addSpares(w *workload, listedIn topicKey) {
	for _, p := range s.read(listedIn).pools.Items() {
		for _, t := range s.localCell(p) {
			s.addTasks(t)
			s.addSpareNode(w, t.Node)
		}
	}
}

func (s *selector) addSpareNode(w *workload, id netmap.NodeID) {
	nodes := s.scope.Spares[w.name]
	if i, found := slices.BinarySearch(nodes, id); !found {
		s.scope.Spares[w.name] = slices.Insert(nodes, i, id)
	}
}

// localCell returns the local node's cell of a pool, or the next cell that is not empty.
func (s *selector) localCell(p *pool) (tasks []*task) {
	for cell := s.slot % p.cells; len(tasks) == 0; cell = (cell + 1) % p.cells {
		tasks = s.read(p.cellTopic(cell)).tasks.Items()
	}
	return tasks
}
