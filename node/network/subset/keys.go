package subset

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"muster/node/netmap"
)

// addRequested adds the entries for keys, and completes the selection.
func (s *selector) addRequested(keys []netmap.Key) {
	s.addKeys(keys...)
	s.addLargeClients()
	for k := range s.handled {
		s.scope.Keys = append(s.scope.Keys, k)
	}
	slices.Sort(s.scope.Keys)
	slices.Sort(s.scope.Domains)
}

func (s *selector) addKeys(keys ...netmap.Key) {
	for _, k := range keys {
		if !s.handled[k] {
			s.handled[k] = true
			s.addKey(k)
		}
	}
}

func (s *selector) addKey(k netmap.Key) {
	found := s.read(keyTopic(k))
	s.addTasks(found.tasks.Items()...)
	for _, w := range found.workloads.Items() {
		s.addService(w)
	}
	switch kind, value := k.Split(); kind {
	case netmap.KindName:
		s.addDerivedName(value)
	case netmap.KindMesos:
		s.addMesosInstance(value)
	case netmap.KindHost:
		s.addHost(value)
	case netmap.KindTasks:
		s.addListeners(value)
	case netmap.KindProject:
		s.addDomain(netmap.ServiceName(value))
	case netmap.KindNetwork:
		for _, w := range found.workloads.Items() {
			s.addDomain(netmap.ServiceName(w.Compose.Group)) // a service there can hide an alias
		}
	case netmap.KindAddress:
		for _, n := range found.nodes.Items() {
			s.addNodes(n)
			s.addHost(n.Hostname) // an ambiguous host name has no reverse record
		}
	default:
		s.addNodes(found.nodes.Items()...)
	}
}

// addDerivedName adds the group, node or instance that has a name.
func (s *selector) addDerivedName(name string) {
	if below := s.read(topicKey{kind: belowDomain, of: name}).workloads.Items(); len(below) > 0 {
		s.addEntry(slices.MinFunc(below, func(a, b *workload) int { return cmp.Compare(a.name, b.name) }).entry)
	}
	first, parent, _ := strings.Cut(name, ".")
	if parent == netmap.ServiceDomain {
		s.addHost(first)
	}
	if index, err := strconv.Atoi(first); err == nil {
		s.addInstance(parent, index)
	}
}

// addMesosInstance adds the instance that has a name such as 0.web, so that its .mesos name resolves without a leader.
func (s *selector) addMesosInstance(name string) {
	first, parent, _ := strings.Cut(name, ".")
	index, err := strconv.Atoi(first)
	if err != nil {
		return
	}
	for _, w := range s.read(keyTopic(netmap.MesosKey(parent))).workloads.Items() {
		s.addService(w)
		s.addInstance(w.name, index)
	}
}

func (s *selector) addInstance(service string, index int) {
	for _, t := range s.read(topicKey{kind: allTasks, of: service}).tasks.Items() {
		if t.Index != nil && *t.Index == index {
			s.addTasks(t)
		}
	}
}

// addHost adds the nodes with a host name. Two at the local site and two elsewhere show that the name is ambiguous.
func (s *selector) addHost(name string) {
	if name = netmap.FoldName(name); name == "" || s.hosts[name] {
		return
	}
	s.hosts[name] = true
	nodes := slices.Clone(s.read(keyTopic(netmap.HostKey(name))).nodes.Items())
	slices.SortFunc(nodes, func(a, b *node) int { return cmp.Compare(a.id, b.id) })
	counts := map[bool]int{}
	for _, n := range nodes {
		if near := n.Site == s.site; counts[near] < 2 {
			counts[near]++
			s.addNodes(n)
		}
	}
}

// addListeners adds the tasks that may listen on an address.
func (s *selector) addListeners(address string) {
	ip, err := netip.ParseAddr(address)
	if err != nil {
		return // nothing has this address
	}
	owners := s.read(keyTopic(netmap.Ranges{}.AddressKey(ip))).nodes.Items()
	machines := s.read(topicKey{kind: byMachine, of: address, site: s.site}).nodes.Items()
	for _, n := range slices.Concat(owners, machines) {
		s.addNodes(n)
		for _, t := range s.read(topicKey{kind: nodeTasks, of: string(n.id)}).tasks.Items() {
			if ip == t.Address || ip == n.Address() || ip == n.Machine {
				s.addTasks(t)
			}
		}
	}
}
