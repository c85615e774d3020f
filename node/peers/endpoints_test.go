package peers

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"muster/p2p/directory"
)

// cloudNode returns a live node at 10.0.0.n, to which a NAT forwards 203.0.113.n.
func cloudNode(n int, role, name string) directory.Node {
	private, public := fmt.Sprint("10.0.0.", n), fmt.Sprint("203.0.113.", n)
	d := directory.Node{Alive: true}
	d.API = public + ":5050"
	d.Labels = map[string]string{
		RoleLabel: role, APIsLabel: FormatAPIs([]string{d.API, private + ":5050"}, name),
	}
	d.Addresses = []string{"/ip4/" + private + "/udp/5055/quic-v1", "/ip4/" + public + "/udp/5055/quic-v1"}
	return d
}

func anyNode(directory.Node) bool { return true }

func TestEndpointsListNamesThenLiveNodesAndNoWorker(t *testing.T) {
	down, up, worker := cloudNode(1, "any", ""), cloudNode(2, "voter", "Two.test"), cloudNode(3, "worker", "cluster.test")
	down.Alive = false
	up.Addresses = append(up.Addresses, "/dns/cluster.test/tcp/5055")
	older := directory.Node{Alive: true, API: "10.0.0.4:6000"}
	closed := directory.Node{Alive: true, API: "127.0.0.1:7000", Addresses: []string{"/ip4/10.0.0.5/tcp/5055"}}

	got := listEndpoints([]directory.Node{down, up, worker, older, closed}, anyNode, []string{"cluster.test"})
	api := "cluster.test:5050 cluster.test:6000 two.test:5050 203.0.113.2:5050 10.0.0.2:5050 10.0.0.4:6000 203.0.113.1:5050 10.0.0.1:5050"
	if !slices.Equal(got.API, strings.Fields(api)) {
		t.Errorf("api: got %v, want %s", got.API, api)
	}
	mesh := "cluster.test:5055 203.0.113.2:5055 10.0.0.2:5055 10.0.0.5:5055 203.0.113.1:5055 10.0.0.1:5055"
	if !slices.Equal(got.Mesh, strings.Fields(mesh)) {
		t.Errorf("mesh: got %v, want %s", got.Mesh, mesh)
	}
	if got := apisOf(worker); !slices.Equal(got, []string{"203.0.113.3:5050", "10.0.0.3:5050"}) {
		t.Errorf("the worker's APIs are %v, want only its addresses", got)
	}
}

func TestEndpointsOfALargeClusterIncludeTheVoters(t *testing.T) {
	var nodes []directory.Node
	for n := range 100 {
		nodes = append(nodes, cloudNode(n, "any", ""))
	}
	got := listEndpoints(nodes, func(d directory.Node) bool { return d.API == "203.0.113.99:5050" }, nil)
	if len(got.API) != 2*maxEndpointNodes || got.API[0] != "203.0.113.99:5050" {
		t.Errorf("got %v", got.API)
	}
}

func TestRedirectKeepsANeighborOnThePrivateNetwork(t *testing.T) {
	leader, proxied := cloudNode(1, "any", ""), cloudNode(1, "any", "")
	proxied.API = "198.51.100.9:5050"
	for _, c := range []struct {
		leader       directory.Node
		client, want string
	}{
		{leader, "10.0.0.7", "10.0.0.1:5050"},
		{leader, "198.51.100.7", "203.0.113.1:5050"},
		{proxied, "10.0.0.7", "198.51.100.9:5050"},
	} {
		if got := apiFor(c.leader, netip.MustParseAddr(c.client)); got != c.want {
			t.Errorf("client %s of %s: got %s, want %s", c.client, c.leader.API, got, c.want)
		}
	}
}
