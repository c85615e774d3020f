package subset

import (
	"fmt"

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
		p := pool{name: fmt.Sprint(w.name, c), cells: cellsFor(countNodes(members))}
		l := x.edit(Topic{kind: servicePools, of: w.name, site: c.site})
		l.pools, l.digest = append(l.pools, p), l.digest+hash(p)
		for _, t := range members {
			x.edit(Topic{kind: poolTasks, of: p.name, cell: t.Node.Cell(p.cells)}).addTask(t)
		}
	}
}

// portSet returns a digest of the task's virtual ports.
func (t *task) portSet() (digest uint64) {
	for _, p := range t.Ports {
		digest += hash(netmap.Port{Protocol: p.Protocol, Virtual: p.Virtual})
	}
	return digest
}

// addSample adds the local node's cell of each pool of a large service, or the next cell that is not empty.
func (s *selector) addSample(w *workload) {
	for _, site := range []string{s.site, ""} {
		for _, p := range s.read(Topic{kind: servicePools, of: w.name, site: site}).pools {
			var tasks []*task
			for cell := s.self.Cell(p.cells); len(tasks) == 0; cell = (cell + 1) % p.cells {
				tasks = s.read(Topic{kind: poolTasks, of: p.name, cell: cell}).tasks
			}
			s.addTasks(tasks...)
		}
	}
}
