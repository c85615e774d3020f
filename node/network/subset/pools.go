package subset

import (
	"fmt"
	"slices"

	"muster/node/netmap"
)

// maxPortSets limits the sets of virtual ports that get their own pools. There are two during an update that changes a
// port, but one for each task if the ports are random.
const maxPortSets = 8

// pool is a set of interchangeable backends of a large service. A client gets one cell of each pool that it may use.
type pool struct {
	name  string
	cells uint32
}

func (x *Index) addPools(w *workload, tasks []*task) {
	type class struct {
		site    string // empty for the whole cluster
		state   netmap.State
		ports   uint64
		outside bool
	}
	portSets, classes := map[uint64]bool{}, map[class][]*task{}
	for _, t := range tasks {
		portSets[t.portSet()] = true
	}
	for _, t := range tasks {
		// The .mesos name of a service with a locality comes from the map, and falls back to unready instances.
		usable := t.State == netmap.Ready || t.State == netmap.Unready && (w.FailOpen || t.Locality != "")
		if !usable || t.Locality == netmap.NodeLocal {
			continue
		}
		c := class{state: t.State, outside: t.host == nil}
		if len(portSets) <= maxPortSets {
			c.ports = t.portSet()
		}
		if t.Locality == "" {
			classes[c] = append(classes[c], t)
		}
		if t.host != nil && x.siteCells(t.host.Site) > 0 {
			c.site = t.host.Site
			classes[c] = append(classes[c], t)
		}
	}
	for c, members := range classes {
		p := x.addPool(Topic{kind: servicePools, of: w.name, site: c.site}, fmt.Sprint(w.name, c), members)
		if c.site == "" && !c.outside {
			x.addSparePools(p, members)
		}
	}
}

func (x *Index) addPool(listedIn Topic, name string, members []*task) pool {
	p, l := pool{name: name, cells: cellsFor(countNodes(members))}, x.edit(listedIn)
	l.pools, l.digest = append(l.pools, p), l.digest+hash(p)
	for _, t := range members {
		x.edit(Topic{kind: poolTasks, of: p.name, cell: t.Node.Cell(p.cells)}).addTask(t)
	}
	return p
}

// addSparePools provides backends at other sites for the cells of p that are entirely at one site.
func (x *Index) addSparePools(p pool, members []*task) {
	sites := map[string]bool{}
	for cell := range p.cells {
		if site, ok := onlySite(x.get(Topic{kind: poolTasks, of: p.name, cell: cell}).tasks); ok {
			sites[site] = true
		}
	}
	for site := range sites {
		others := slices.DeleteFunc(slices.Clone(members), func(t *task) bool { return t.host.Site == site })
		if len(others) > 0 {
			x.addPool(Topic{kind: sparePools, of: p.name, site: site}, p.name+" outside "+site, others)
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
		for _, p := range s.read(Topic{kind: servicePools, of: w.name, site: site}).pools {
			tasks := s.localCell(p)
			s.addTasks(tasks...)
			if only, ok := onlySite(tasks); ok && site == "" {
				s.addSpares(w, Topic{kind: sparePools, of: p.name, site: only})
			}
		}
	}
}

func (s *selector) addSpares(w *workload, listedIn Topic) {
	for _, p := range s.read(listedIn).pools {
		nodes := s.scope.Spares[w.name]
		for _, t := range s.localCell(p) {
			s.addTasks(t)
			nodes = append(nodes, t.Node)
		}
		slices.Sort(nodes)
		s.scope.Spares[w.name] = slices.Compact(nodes)
	}
}

// localCell returns the local node's cell of a pool, or the next cell that is not empty.
func (s *selector) localCell(p pool) (tasks []*task) {
	for cell := s.self.Cell(p.cells); len(tasks) == 0; cell = (cell + 1) % p.cells {
		tasks = s.read(Topic{kind: poolTasks, of: p.name, cell: cell}).tasks
	}
	return tasks
}
