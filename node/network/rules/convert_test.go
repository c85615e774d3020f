package rules

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

var ip = netip.MustParseAddr

func prefixes(list string) (out []netip.Prefix) {
	for p := range strings.FieldsSeq(list) {
		out = append(out, netip.MustParsePrefix(p))
	}
	return out
}

// newMap returns the map of node 1. Node N has the block 10.213.N.0/24 and the machine address 192.168.1.N. Nodes 1 and
// 2 share a site, and nodes 3 and 4 have one each.
func newMap(services ...*netmap.Service) *netmap.Map {
	m := &netmap.Map{
		Self: "1", Ranges: netmap.Ranges{Tasks: prefixes("10.213.0.0/16"), VIPs: prefixes("10.214.0.0/16")},
		Nodes: map[netmap.NodeID]*netmap.Node{}, Services: map[string]*netmap.Service{},
	}
	for id, site := range map[string]string{"1": "office", "2": "office", "3": "shop", "4": "cloud"} {
		m.Nodes[netmap.NodeID(id)] = &netmap.Node{
			Blocks: prefixes("10.213." + id + ".0/24"), Machine: ip("192.168.1." + id), Site: site,
		}
	}
	for _, s := range services {
		m.Services[s.Name] = s
	}
	return m
}

func service(id, vip string, backends ...netmap.Backend) *netmap.Service {
	return &netmap.Service{Name: netmap.ServiceName(id), ID: id, VIP: ip(vip), Backends: backends}
}

func labelled(name, vip string, backends ...netmap.Backend) *netmap.Service {
	return &netmap.Service{Name: name, VIP: ip(vip), Backends: backends}
}

// backend returns a backend with the given address, on the node that owns the address. An address outside the cluster
// network is placed on a node that is not in the map. Each port has the form "tcp 80 8080".
func backend(address string, state netmap.State, ports ...string) netmap.Backend {
	b := netmap.Backend{Task: "task-" + address, Node: "outside", Address: ip(address), State: state}
	if rest, ok := strings.CutPrefix(address, "10.213."); ok {
		node, host, _ := strings.Cut(rest, ".")
		b.Node, b.Own = netmap.NodeID(node), host != "1"
	}
	for _, text := range ports {
		var p netmap.Port
		if _, err := fmt.Sscan(text, &p.Protocol, &p.Virtual, &p.Target); err != nil {
			panic(err)
		}
		b.Ports = append(b.Ports, p)
	}
	return b
}

func describe(v cluster.VIP) string {
	var parts []string
	for _, p := range v.Ports {
		parts = append(parts, fmt.Sprintf("%s/%d %v", p.Protocol, p.Number, p.Backends))
	}
	if len(v.OtherPorts) > 0 {
		parts = append(parts, fmt.Sprint("other ", v.OtherPorts))
	}
	return strings.Join(parts, ", ")
}

func TestConvertSelectsBackends(t *testing.T) {
	const web, ready, unready, draining = "tcp 80 8080", netmap.Ready, netmap.Unready, netmap.Draining
	type backends = []netmap.Backend
	for name, c := range map[string]struct {
		backends   backends
		id         string
		conditions Conditions
		want       string
	}{
		"only ready ones": {
			backends: backends{
				backend("10.213.3.2", unready, web), backend("10.213.3.3", ready, web),
				backend("10.213.3.4", draining, web),
			},
			want: "tcp/80 [10.213.3.3:8080]",
		},
		"none ready": {backends: backends{backend("10.213.1.2", unready, web)}, want: "tcp/80 []"},
		"own site first": {
			backends: backends{
				backend("10.213.1.2", ready, web), backend("10.213.2.2", ready, web), backend("10.213.3.2", ready, web),
			},
			want: "tcp/80 [10.213.1.2:8080 10.213.2.2:8080]",
		},
		"other sites if none is ready here": {
			backends: backends{
				backend("10.213.2.2", draining, web), backend("10.213.3.2", ready, web),
				backend("10.213.4.2", ready, web),
			},
			want: "tcp/80 [10.213.3.2:8080 10.213.4.2:8080]",
		},
		"site preference per port": {
			backends: backends{backend("10.213.2.2", ready, web), backend("10.213.3.2", ready, web, "udp 80 53")},
			want:     "tcp/80 [10.213.2.2:8080], udp/80 [10.213.3.2:53]",
		},
		"unreachable node": {
			backends:   backends{backend("10.213.2.2", ready, web), backend("10.213.3.2", ready, web)},
			conditions: Conditions{Unreachable: map[netmap.NodeID]bool{"2": true}},
			want:       "tcp/80 [10.213.3.2:8080]",
		},
		"address that the site uses": {
			backends:   backends{backend("10.213.2.2", ready, web), backend("10.213.3.2", ready, web)},
			conditions: Conditions{Routed: prefixes("10.213.2.0/24")},
			want:       "tcp/80 [10.213.3.2:8080]",
		},
		"node outside the network": {
			id: "/web", backends: backends{backend("192.168.1.9", ready, "tcp 80 31000")},
			conditions: Conditions{Routed: prefixes("192.168.1.0/24")},
			want:       "tcp/80 [192.168.1.9:31000]",
		},
		"unusable addresses and ports": {
			backends: backends{
				backend("2001:db8::1", ready, web), backend("127.0.0.1", ready, web),
				backend("10.213.1.2", ready, "tcp 80 0"),
			},
			want: "tcp/80 []",
		},
		"unlisted ports of a service": {
			id: "/web", backends: backends{
				backend("10.213.1.2", ready, web), backend("10.213.2.1", ready), backend("10.213.3.2", ready),
			},
			want: "tcp/80 [10.213.1.2:8080], other [10.213.1.2 10.213.2.1]",
		},
		"port that only a new instance lists": {
			id: "/web", backends: backends{backend("10.213.1.2", ready), backend("10.213.1.3", unready, web)},
			want: "other [10.213.1.2]",
		},
	} {
		s := &netmap.Service{Name: "web", ID: c.id, VIP: ip("10.214.0.1"), Backends: c.backends}
		if got := describe(Convert(newMap(s), c.conditions).VIPs[0]); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestConvertKeepsUDPFlowsOfReachableBackends(t *testing.T) {
	const dns = "udp 53 5353"
	m := newMap(labelled("dns", "10.214.0.1",
		backend("10.213.1.2", netmap.Draining, dns, "tcp 53 53"), backend("10.213.3.2", netmap.Ready, dns),
		backend("10.213.4.2", netmap.Ready, dns)))
	got := Convert(m, Conditions{Unreachable: map[netmap.NodeID]bool{"4": true}}).VIPs[0].UDPBackends
	if want := "[10.213.1.2:5353 10.213.3.2:5353]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestConvertOmitsVIPsThatWouldCaptureOtherTraffic(t *testing.T) {
	services := []*netmap.Service{service("/db", "10.214.0.1"), service("/hidden", "10.214.9.1")}
	for literal := range strings.FieldsSeq("198.51.100.1 10.214.0.1 10.213.2.2 127.0.0.1 169.254.0.1 224.0.0.1") {
		services = append(services, labelled(literal, literal, backend("10.213.1.2", netmap.Ready, "tcp 80 80")))
	}
	var got []string
	for _, v := range Convert(newMap(services...), Conditions{Routed: prefixes("10.214.9.0/24")}).VIPs {
		got = append(got, v.Address.String()+": "+describe(v))
	}
	if want := []string{"10.214.0.1: ", "198.51.100.1: tcp/80 [10.213.1.2:80]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestConvertResolvesAllowFrom(t *testing.T) {
	const own = "10.213.1.2"
	for name, c := range map[string]struct {
		allow  string
		routes []netmap.Route
		want   string
	}{
		"service":                        {allow: "/shop/web", want: own + " 10.213.3.2 10.213.3.3"},
		"group":                          {allow: "/shop", want: own + " 10.213.3.2 10.213.3.3 10.213.3.4"},
		"unknown service":                {allow: "/shop/we", want: own},
		"host's network":                 {allow: "/batch", want: own + " 10.213.4.1"},
		"machine address at this site":   {allow: "/near", want: own + " 10.213.2.2 192.168.1.2"},
		"node outside the network":       {allow: "/old", want: own + " 192.168.1.9"},
		"ingress nodes if it has routes": {allow: "/x", routes: []netmap.Route{{Host: "a"}}, want: own + " 10.213.3.1"},
		"every service": {
			allow: "/",
			want:  own + " 10.213.2.2 10.213.3.2 10.213.3.3 10.213.3.4 10.213.3.5 10.213.4.1 192.168.1.2 192.168.1.9",
		},
	} {
		db := service("/data/db", "10.214.0.1", backend(own, netmap.Unready))
		db.AllowFrom, db.Routes = []string{c.allow}, c.routes
		m := newMap(db,
			service("/shop/web", "10.214.0.2",
				backend("10.213.3.2", netmap.Unready), backend("10.213.3.3", netmap.Draining)),
			service("/shop/web2", "10.214.0.3", backend("10.213.3.4", netmap.Ready)),
			service("/shopping", "10.214.0.4", backend("10.213.3.5", netmap.Ready)),
			service("/batch", "10.214.0.5", backend("10.213.4.1", netmap.Ready)),
			service("/near", "10.214.0.6", backend("10.213.2.2", netmap.Ready)),
			service("/old", "10.214.0.7", backend("192.168.1.9", netmap.Ready)),
			labelled("other.framework", "10.214.0.8", backend("10.213.3.9", netmap.Ready)))
		m.Nodes["3"].Ingress = true
		got := Convert(m, Conditions{}).Restrictions
		if len(got) != 1 || got[0].Address != ip(own) || fmt.Sprint(got[0].Sources) != "["+c.want+"]" {
			t.Errorf("%s: got %v, want the sources %s for %s", name, got, c.want, own)
		}
	}
}

func TestConvertRestrictsOnlyLocalTasks(t *testing.T) {
	db := service("/db", "10.214.0.1",
		backend("10.213.1.1", netmap.Ready, "tcp 5432 31000"), backend("10.213.3.1", netmap.Ready, "tcp 5432 31001"))
	db.AllowFrom = []string{"/web"}
	spec := Convert(newMap(db), Conditions{Containers: map[string]string{"task-10.213.1.1": "container"}})
	ports := []cluster.Port{{Protocol: "tcp", Number: 31000}}
	want := []cluster.Restriction{{
		Address: ip("10.213.1.1"), Ports: ports, Container: "container",
		Sources: []netip.Addr{ip("10.213.1.1"), ip("10.213.3.1")},
	}}
	if !reflect.DeepEqual(spec.Restrictions, want) || !slices.Equal(spec.TaskPorts, ports) {
		t.Errorf("got %+v and task ports %v, want %+v", spec.Restrictions, spec.TaskPorts, want)
	}
}

func TestConvertRestrictsHostPortsAtTheSiteIfALocalClientIsAllowed(t *testing.T) {
	mapped := backend("10.213.2.2", netmap.Ready, "tcp 80 80", "tcp 81 81")
	mapped.Ports[0].Host = 31000
	db := service("/db", "10.214.0.1", mapped, backend("10.213.3.1", netmap.Ready, "tcp 80 31001"))
	db.AllowFrom = []string{"/web"}
	if got := Convert(newMap(db), Conditions{}).Restrictions; got != nil {
		t.Errorf("without a local client: got %+v", got)
	}
	web := service("/web", "10.214.0.2", backend("10.213.1.5", netmap.Ready), backend("10.213.4.5", netmap.Ready))
	want := []cluster.Restriction{{
		Remote: true, Address: ip("192.168.1.2"), Ports: []cluster.Port{{Protocol: "tcp", Number: 31000}},
		Sources: []netip.Addr{ip("10.213.1.5")},
	}}
	if got := Convert(newMap(db, web), Conditions{}).Restrictions; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestConvertReturnsNothingWithoutTheLocalNode(t *testing.T) {
	m := newMap(service("/db", "10.214.0.1"))
	delete(m.Nodes, m.Self)
	if got := Convert(m, Conditions{}); !reflect.DeepEqual(got, cluster.Spec{}) {
		t.Errorf("got %+v", got)
	}
}

func TestSummarizeCoversAllNetworks(t *testing.T) {
	networks := prefixes("10.0.0.1/32 10.0.0.2/32 10.0.1.0/24 172.16.0.0/12 192.168.1.0/24")
	for limit, want := range map[int]string{
		5: fmt.Sprint(networks),
		4: "[10.0.0.0/30 10.0.1.0/24 172.16.0.0/12 192.168.1.0/24]",
		3: "[10.0.0.0/23 172.16.0.0/12 192.168.0.0/23]",
		1: "[0.0.0.0/0]",
	} {
		if got := Summarize(networks, limit); fmt.Sprint(got) != want {
			t.Errorf("limit %d: got %v, want %s", limit, got, want)
		}
	}
}

func BenchmarkConvert(b *testing.B) {
	var services []*netmap.Service
	for i := range 1000 {
		task := backend("10.213.1.2", netmap.Ready, "tcp 80 8080")
		vip := fmt.Sprintf("10.214.%d.%d", i/256, i%256)
		services = append(services, service(fmt.Sprint("/s", i), vip, task, task, task))
	}
	m := newMap(services...)
	for b.Loop() {
		Convert(m, Conditions{})
	}
}

func TestFailOpenUsesUnreadyBackendsOnlyWhileNoneIsReady(t *testing.T) {
	s := service("/db", "10.214.0.1", backend("10.213.1.2", netmap.Unready), backend("10.213.1.3", netmap.Draining))
	s.FailOpen = true
	if got := describe(Convert(newMap(s), Conditions{}).VIPs[0]); got != "other [10.213.1.2]" {
		t.Errorf("without a ready backend: got %q", got)
	}
	s.Backends = append(s.Backends, backend("10.213.1.4", netmap.Ready))
	if got := describe(Convert(newMap(s), Conditions{}).VIPs[0]); got != "other [10.213.1.4]" {
		t.Errorf("with a ready backend: got %q", got)
	}
}

func TestLocalityKeepsVirtualIPFromUsingOtherSitesOrNodes(t *testing.T) {
	for _, c := range []struct {
		locality netmap.Locality
		neighbor netmap.State
		failOpen bool
		want     string
	}{
		{"", netmap.Draining, false, "[10.213.3.2]"},
		{netmap.SiteLocal, netmap.Ready, false, "[10.213.2.2]"},
		{netmap.SiteLocal, netmap.Draining, false, "[]"},
		{netmap.NodeLocal, netmap.Ready, false, "[]"},
		{netmap.NodeLocal, netmap.Ready, true, "[10.213.1.2]"},
	} {
		s := service("/till", "10.214.0.1", backend("10.213.1.2", netmap.Unready), backend("10.213.2.2", c.neighbor),
			backend("10.213.3.2", netmap.Ready))
		s.FailOpen = c.failOpen
		for n := range s.Backends {
			s.Backends[n].Locality = c.locality
		}
		if got := fmt.Sprint(Convert(newMap(s), Conditions{}).VIPs[0].OtherPorts); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestSharedNetworkBalancesOverAllNodes(t *testing.T) {
	m := newMap(service("/web", "10.214.0.1", backend("10.213.1.2", netmap.Ready), backend("172.30.0.2", netmap.Ready)))
	m.Nodes = map[netmap.NodeID]*netmap.Node{m.Self: m.Local()}
	for machine, want := range map[string]int{"127.0.0.1": 2, "192.168.1.1": 1} {
		m.Local().Machine = ip(machine)
		if got := Convert(m, Conditions{}).VIPs[0].OtherPorts; len(got) != want {
			t.Errorf("on %s: got the backends %v, want %d", machine, got, want)
		}
	}
}
