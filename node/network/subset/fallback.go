package subset

import "slices"

// A node uses the backends at its own site before all others. Until it requests a large service that runs there, it
// therefore holds only a fallback from the other sites, which is a few subcells of its cell.

const (
	subcells = 8 // per cell
	// fallbackSites is the number of other sites in a fallback, so that it survives the loss of any one of them.
	fallbackSites = 2
)

func (p *pool) hasSubcells() bool { return p.isClusterWide() && !p.class.outside }

func (p *pool) subcellTopic(subcell uint32) topicKey {
	return topicKey{kind: subcellTasks, of: p.name, cell: subcell}
}

func (p *pool) hostsTopic(cell uint32) topicKey {
	return topicKey{kind: cellHosts, of: p.name, cell: cell}
}

// addFallback adds a part of what addSample would. It returns the topics that list the nodes of the rest. The caller
// must add those nodes, because they may have requested the service, and then connect to this node.
func (s *selector) addFallback(w *workload, localSite string, hosts []Topic) []Topic {
	for _, p := range s.read(topicKey{kind: servicePools, of: w.name}).pools.Items() {
		if p.hasSubcells() && s.addSubcells(p, localSite) {
			hosts = append(hosts, p.hostsTopic(s.slot%p.cells).topic())
		} else {
			s.addCell(w, p)
		}
	}
	return hosts
}

// addSubcells adds subcells of the local cell until they span enough sites. It returns false if the whole cell does
// not.
func (s *selector) addSubcells(p *pool, localSite string) bool {
	sites := make([]string, 0, fallbackSites)
	for i := range uint32(subcells) {
		tasks := s.read(p.subcellTopic((s.slot + i*p.cells) % (p.cells * subcells))).tasks.Items()
		s.addTasks(tasks...)
		for _, t := range tasks {
			if site := t.host.Site; len(sites) < fallbackSites && site != localSite && !slices.Contains(sites, site) {
				sites = append(sites, site)
			}
		}
		if len(sites) == fallbackSites {
			return true
		}
	}
	return false
}

// addHosts adds the nodes of a cellHosts topic. Global services have the same nodes, which are added only once.
func (s *selector) addHosts(topic Topic) {
	s.topics = append(s.topics, topic)
	l := s.index.get(topic)
	if s.hostLists[l.digest] {
		return
	}
	s.hostLists[l.digest] = true
	for _, t := range l.hostsOf.Items() {
		s.addNodes(t.host)
	}
}
