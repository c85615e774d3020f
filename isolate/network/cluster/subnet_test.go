package cluster_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/vishvananda/netlink"
	vnetns "github.com/vishvananda/netns"

	"muster/isolate/network/bridge"
	"muster/isolate/network/cluster"
)

// podBehindRouter gives the node another block, and starts a container that gets it as its subnet. The pod is a network
// namespace behind that container, with the subnet's second address.
func (n *node) podBehindRouter(name, block string) (router, pod place) {
	n.t.Helper()
	n.spec.Blocks = append(n.spec.Blocks, prefix(block))
	n.apply()
	router, pod = n.start(n.bridge.LeaseWithSubnet, name, nil), newPlace(n.t, name+"-pod")
	gateway := n.leases[name].Subnet.Addr().Next()
	peer, err := vnetns.GetFromPath(pod.namespace)
	must(n.t, err)
	defer peer.Close()
	router.do(func() error {
		pair := netlink.NewVeth(netlink.LinkAttrs{Name: "pod"})
		pair.PeerName, pair.PeerNamespace = "eth0", netlink.NsFd(int(peer))
		return errors.Join(netlink.LinkAdd(pair), configure("pod", gateway.String()+"/30"))
	})
	pod.do(func() error { return configure("eth0", gateway.Next().String()+"/30") })
	pod.route("0.0.0.0/0", gateway.String())
	router.awaitUp("pod")
	pod.awaitUp("eth0")
	pod.serve(":80")
	return router, pod
}

func TestSubnetAddressesWorkLikeContainerAddresses(t *testing.T) {
	withAndWithoutBridgeNetfilter(t, func(t *testing.T, a, b *node) {
		a.spec.VIPs = []cluster.VIP{vip("10.214.0.1", "10.213.1.2:80"), vip("10.214.0.2", "10.213.1.3:80")}
		web := a.container("web")
		router, pod := a.podBehindRouter("a", "10.213.3.0/24")
		_, remote := b.podBehindRouter("b", "10.213.4.0/24")
		a.router.serve(":80")
		a.serve("10.213.1.1:53")
		router.bind = "10.213.3.1"
		for range 2 {
			router.expect("10.213.1.2:80", "web to 10.213.3.1")
			pod.expect("10.213.4.2:80", "b-pod to 10.213.3.2")
			pod.expect("10.214.0.1:8000", "web to 10.213.3.2")
			pod.expect("10.214.0.2:8000", "a to 10.213.1.1")
			pod.expect("10.213.1.1:53", "host1 to 10.213.3.2")
			pod.expect("192.168.1.1:80", "router to 192.168.1.10")
			remote.expect("10.213.3.2:80", "a-pod to 10.213.4.2")
			web.expect("10.213.3.2:80", "a-pod to 10.213.1.2")
			a.expect("10.213.3.2:80", "a-pod to 10.213.1.1")
			a.restart()
			a.apply()
		}
		web.expectOver("tcp", "10.213.3.99:80", refused)
		a.do(func() error { return a.bridge.Release("a") })
		a.expect("10.213.3.2:80", refused)
		a.expect("10.213.1.2:80", "web to 10.213.1.1")
	})
}

func TestSubnetsAreLimitedAndReused(t *testing.T) {
	n := newNode(t, 1)
	n.apply()
	lease := func(i int) (bridge.Lease, error) {
		return n.bridge.LeaseWithSubnet(fmt.Sprint(i), fmt.Sprint("veth", i), nil)
	}
	for i := range bridge.MaxSubnets + 1 {
		if _, err := lease(i); err == nil || errors.Is(err, bridge.ErrNoFreeAddress) != (i < bridge.MaxSubnets) {
			t.Fatalf("subnet %d without a free block: %v", i, err)
		}
	}
	n.RefreshRequirements()
	if needs, _ := n.needs(); needs.Blocks != 1+bridge.MaxSubnets {
		t.Errorf("the node needs %d blocks, want %d", needs.Blocks, 1+bridge.MaxSubnets)
	}
	block := prefix("10.213.0.0/24")
	n.spec.Blocks = append(n.spec.Blocks, block)
	n.apply()
	for i := range 2 {
		if l, err := n.bridge.LeaseRouted(fmt.Sprint("c", i), "veth", nil); err != nil || block.Overlaps(l.Address) {
			t.Fatalf("single address: got %v, %v; want one outside %v", l.Address, err, block)
		}
		if l, err := lease(i); err != nil || l.Subnet != block {
			t.Fatalf("subnet: got %v, %v; want %v", l.Subnet, err, block)
		}
		n.do(func() error { return n.bridge.Release(fmt.Sprint(i)) })
	}
	for i := range bridge.MaxSubnets {
		must(t, n.bridge.Release(fmt.Sprint(i)))
	}
	if got := n.bridge.BlocksNeeded(); got != 1 {
		t.Errorf("without subnets, the node needs %d blocks, want 1", got)
	}
}
