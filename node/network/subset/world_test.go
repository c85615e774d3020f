package subset

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"path"
	"slices"
	"testing"

	"muster/node/netmap"
	"muster/node/netmap/route"
	"muster/node/network/replica"
)

var voters = []netmap.NodeID{nodeID(0)}

func nodeID(i int) netmap.NodeID { return netmap.NodeID(fmt.Sprintf("node%04d", i)) }

func address(a, b, c, d int) netip.Addr {
	return netip.AddrFrom4([4]byte{byte(a), byte(b), byte(c), byte(d)})
}

// newMap returns a map whose first nodes share the voter's site. The others are in shops of five.
func newMap(nodes, central int) *netmap.Map {
	m := &netmap.Map{
		Nodes: map[netmap.NodeID]*netmap.Node{}, Services: map[string]*netmap.Service{}, JobTasks: map[string]*netmap.JobTask{},
		Ranges: netmap.Ranges{
			Tasks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/10")}, VIPs: []netip.Prefix{netip.MustParsePrefix("10.200.0.0/16")},
		},
	}
	for i := range nodes {
		n := &netmap.Node{
			Hostname: string(nodeID(i)), Key: []byte(nodeID(i)), Site: "central", Machine: address(172, 16, i/256, i),
			Blocks: []netip.Prefix{netmap.BlockOf(address(10, i/256, i, 0))},
		}
		if i >= central {
			n.Site, n.Machine = fmt.Sprint("shop", i/5), address(192, 168, 1, 10+i%5)
		}
		m.Nodes[nodeID(i)] = n
	}
	return m
}

// addService adds a service with a ready container on each of the nodes.
func addService(m *netmap.Map, id string, nodes ...int) *netmap.Service {
	number := len(m.Services) + 2
	s := &netmap.Service{ID: id, Name: netmap.ServiceName(id), VIP: address(10, 200, number/256, number)}
	for _, i := range slices.Sorted(slices.Values(nodes)) {
		s.Backends = append(s.Backends, netmap.Backend{
			Task: fmt.Sprint(s.Name, nodeID(i)), Node: nodeID(i), Index: &i, State: netmap.Ready, Own: true,
			Address: address(10, i/256, i, number), Ports: []netmap.Port{{Protocol: "tcp", Virtual: 80, Target: 80}},
		})
	}
	m.Services[s.Name] = s
	return s
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

const randomNodes = 110

// randomMap returns a map that uses every feature on which a node's rules depend.
func randomMap(seed uint64) *netmap.Map {
	r, m := rand.New(rand.NewPCG(seed, 0)), newMap(randomNodes, 70)
	for i := range randomNodes {
		n := m.Nodes[nodeID(i)]
		n.Ingress, n.Confined, n.Unverified = r.IntN(30) == 0, r.IntN(2) == 0, r.IntN(20) == 0
	}
	for i := range 24 {
		group := pick(r, "/", "/a", "/a/x", "/b", "/c", "/d", "/e", "/f")
		s := addService(m, path.Join(group, fmt.Sprint("s", i)), r.Perm(randomNodes)[:pick(r, 0, 1, 1, 3, 3, 12, 32, 40, 100)]...)
		s.AllowFrom, s.FailOpen = pick(r, nil, nil, nil, []string{"/a"}, []string{"/b/", "/a/x"}, []string{group}), r.IntN(4) == 0
		s.Routes = pick(r, nil, []netmap.Route{{Port: 80}})
		s.Published = pick(r, nil, nil, nil, []route.Published{{Port: uint16(8000 + i), Target: 80}})
		if group == "/c" {
			s.Compose = &netmap.Compose{Group: group, Project: "c", Service: path.Base(s.ID), Networks: []string{pick(r, "x", "y")}}
			s.Compose.Addresses = map[string]netip.Addr{"x": address(172, 28, 0, i)}
		}
		randomizeBackends(r, m, s, uint16(31000+i))
		switch r.IntN(8) {
		case 0: // a job instead
			for _, b := range s.Backends {
				m.JobTasks[b.Task] = &netmap.JobTask{Backend: b, Path: s.ID + "job", Group: group, Compose: s.Compose}
			}
			s.Backends = nil
		case 1: // a port label
			label := addService(m, fmt.Sprint("/label", i))
			if label.ID, label.Backends = "", slices.Clone(s.Backends); r.IntN(3) == 0 {
				delete(m.Services, label.Name)
				label.VIP = address(11, 0, 0, i)
				label.Name = label.VIP.String()
				m.Services[label.Name] = label
			}
		}
	}
	delete(m.Nodes, nodeID(randomNodes-1)) // is outside the cluster network
	return m
}

func randomizeBackends(r *rand.Rand, m *netmap.Map, s *netmap.Service, hostPort uint16) {
	mode, locality := r.IntN(4), pick(r, "", "", "", netmap.SiteLocal, netmap.NodeLocal)
	readyPercent := pick(r, 0, 3, 90, 90)
	for i := range s.Backends {
		b := &s.Backends[i]
		if b.Locality = locality; r.IntN(100) >= readyPercent {
			b.State = pick(r, netmap.Unready, netmap.Draining)
		}
		if r.IntN(30) == 0 {
			b.Ports[0].Virtual = 81
		}
		switch mode {
		case 0:
			b.Own, b.Address, b.Ports[0].Target = false, m.Nodes[b.Node].Address(), hostPort
		case 1:
			b.Ports[0].Host = hostPort
		}
	}
}

func indexOf(t testing.TB, m *netmap.Map) *Index { return NewIndex(m, tableOf(t, m), voters) }

// differs reports whether a topic has different content in two indexes.
func (x *Index) differs(old *Index, t Topic) bool { return x.get(t).digest != old.get(t).digest }

func tableOf(t testing.TB, m *netmap.Map) *replica.Table {
	entries, err := replica.Diff(&netmap.Map{}, m)
	if err != nil {
		t.Fatal(err)
	}
	return new(replica.Table).WithChanges(entries)
}

func decode(t *testing.T, self netmap.NodeID, entries replica.Entries) *netmap.Map {
	m, err := replica.Apply(&netmap.Map{Self: self}, entries)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func mustSelect(t *testing.T, x *Index, self netmap.NodeID, keys ...netmap.Key) Selection {
	s, ok := x.Select(self, keys)
	if !ok {
		t.Fatalf("%s gets the whole map", self)
	}
	return s
}
