package enforcer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"

	"muster/isolate/isolatetest"
	"muster/isolate/network/netns"
	"muster/isolate/network/nft"
	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/kubeapi/kubeapitest"
	"muster/node/frameworks/kubernetes/networkpolicy/publisher"
)

// addresses lists the hosts of a testCluster. Each has its own network namespace:
//
//	web, near — node1 — mesh — node2 — far, other
//	                     |
//	                    task
//
// The pod "other" is in the Kubernetes namespace y, and the other pods are in x.
var addresses = map[string]string{
	"mesh": "10.0.0.1", "task": "10.0.3.1",
	"node1": "10.0.1.1", "web": "10.0.1.2", "near": "10.0.1.3",
	"node2": "10.0.2.1", "far": "10.0.2.2", "other": "10.0.2.3",
	"service":   "10.96.0.1", // not a host: both nodes translate it to web
	"successor": "10.0.1.2",  // a pod that replaces web
}

// dropTimeout is how long a probe waits for its response. Probes that must succeed are repeated.
const dropTimeout = 50 * time.Millisecond

// testCluster runs a publisher and two enforcers with real nftables.
type testCluster struct {
	t       *testing.T
	dir     string
	api     *kubeapitest.Server
	running sync.WaitGroup
}

func startCluster(t *testing.T) *testCluster {
	isolatetest.NeedRoot(t)
	t.Parallel()
	c := &testCluster{t: t, dir: t.TempDir(), api: kubeapitest.New()}
	t.Cleanup(c.running.Wait)
	for _, name := range []string{"x", "y", "kube-system"} {
		c.api.Put("namespaces", fmt.Sprintf(
			`{"metadata": {"name": %q, "labels": {"kubernetes.io/metadata.name": %[1]q}}}`, name))
	}
	c.running.Go(func() { publisher.New(kubeapi.Client{Transport: c.api}).Run(t.Context()) })
	c.addHost("mesh")
	c.addRoutedHost("task", "mesh", 32)
	c.addNode("node1")
	c.addNode("node2")
	for _, p := range [][3]string{{"node1", "x", "web"}, {"node1", "x", "near"}, {"node2", "x", "far"}, {"node2", "y", "other"}} {
		c.addRoutedHost(p[2], p[0], 32)
		c.api.Put("pods", podJSON(p[1], p[2], p[2]))
		c.runPlugin("ADD", p[0], p[1], p[2])
	}
	return c
}

func podJSON(namespace, name, app string) string {
	return fmt.Sprintf(`{"metadata": {"namespace": %q, "name": %q, "uid": %[2]q, "labels": {"app": %q}},
		"spec": {"containers": [{"ports": [{"name": %[2]q, "protocol": "TCP", "containerPort": 81}]}]},
		"status": {"podIP": %[4]q}}`, namespace, name, app, addresses[name])
}

// policyJSON returns a policy for the pods with the label app in the namespace x.
func policyJSON(name, app, direction, rules string) string {
	return fmt.Sprintf(`{"metadata": {"namespace": "x", "name": %q},
		"spec": {"podSelector": {"matchLabels": {"app": %q}}, "policyTypes": [%q], %q: [%s]}}`,
		name, app, direction, strings.ToLower(direction), rules)
}

func (c *testCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *testCluster) in(host string, f func() error) error {
	return netns.Do(filepath.Join(c.dir, host), f)
}

func (c *testCluster) addHost(name string) {
	path := filepath.Join(c.dir, name)
	c.check(netns.Create(path, func() (err error) {
		for key, value := range map[string]string{"ip_forward": "1", "conf/all/rp_filter": "0", "conf/default/rp_filter": "0"} {
			err = errors.Join(err, os.WriteFile("/proc/sys/net/ipv4/"+key, []byte(value), 0))
		}
		return errors.Join(err, c.listen(":53"), c.listen(":80"), c.listen(":81"), c.listen(":82"))
	}))
	c.t.Cleanup(func() { c.check(netns.Release(path)) })
}

// listen completes TCP handshakes and echoes UDP packets.
func (c *testCluster) listen(address string) error {
	tcp, tcpErr := net.Listen("tcp4", address)
	udp, udpErr := net.ListenPacket("udp4", address)
	if err := errors.Join(tcpErr, udpErr); err != nil {
		return err
	}
	c.t.Cleanup(func() { c.check(errors.Join(tcp.Close(), udp.Close())) })
	c.running.Go(func() {
		for packet := make([]byte, 1); ; {
			_, from, err := udp.ReadFrom(packet)
			if err != nil {
				return
			}
			udp.WriteTo(packet, from)
		}
	})
	return nil
}

// addRoutedHost adds a host, to which router sends the subnet with the given prefix length.
func (c *testCluster) addRoutedHost(name, router string, bits int) {
	c.addHost(name)
	namespace, err := os.Open(filepath.Join(c.dir, name))
	c.check(err)
	defer namespace.Close()
	c.check(c.in(router, func() error {
		veth := netlink.NewVeth(netlink.LinkAttrs{Name: name})
		veth.PeerName, veth.PeerNamespace = router, netlink.NsFd(namespace.Fd())
		return errors.Join(netlink.LinkAdd(veth), configureLink(router, name, bits))
	}))
	c.check(c.in(name, func() error { return configureLink(name, router, 0) }))
}

func configureLink(host, peer string, bits int) error {
	link, err := netlink.LinkByName(peer)
	if err != nil {
		return err
	}
	gateway, mask := net.ParseIP(addresses[peer]), net.CIDRMask(bits, 32)
	return errors.Join(netlink.LinkSetUp(link), addAddress(peer, addresses[host]), netlink.RouteAdd(&netlink.Route{
		LinkIndex: link.Attrs().Index, Dst: &net.IPNet{IP: gateway.Mask(mask), Mask: mask},
		Gw: gateway, Flags: int(netlink.FLAG_ONLINK),
	}))
}

func addAddress(device, address string) error {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return err
	}
	return netlink.AddrAdd(link, &netlink.Addr{IPNet: netlink.NewIPNet(net.ParseIP(address))})
}

func (c *testCluster) addNode(name string) {
	c.addRoutedHost(name, "mesh", 24)
	c.check(c.in(name, addServiceRules))
	c.api.Put("nodes", `{"metadata": {"name": "`+name+`"}}`)
	plugin, err := net.Listen("unix", filepath.Join(c.dir, name+".sock"))
	c.check(err)
	c.running.Go(func() {
		e := newEnforcer(name, c.api)
		e.quarantinePeriod = 0
		err := c.in(name, func() error { return e.Run(c.t.Context(), plugin) })
		if !errors.Is(err, context.Canceled) {
			c.t.Error(err)
		}
	})
}

func newEnforcer(node string, api *kubeapitest.Server) *Enforcer {
	return New(Config{
		Node: node, Address: netip.MustParseAddr(addresses[node]), API: kubeapi.Client{Transport: api},
		Log: slog.New(slog.DiscardHandler),
	})
}

// addServiceRules does the work of kube-proxy.
func addServiceRules() error {
	service, web := netip.MustParseAddr(addresses["service"]), netip.MustParseAddr(addresses["web"])
	tx := nft.Table{Family: nftables.TableFamilyIPv4, Name: "kube-proxy"}.Replace()
	tx.AddChain(nft.NAT("services", nftables.ChainHookPrerouting, nft.PriorityDNAT,
		nft.All(nft.Destination.Is(service.AsSlice()...), nft.DNAT(web))))
	tx.AddChain(nft.NAT("hairpin", nftables.ChainHookPostrouting, nft.PrioritySNAT,
		nft.All(nft.Source.Is(web.AsSlice()...), nft.Destination.Is(web.AsSlice()...), nft.Masquerade)))
	return tx.Commit()
}

func (c *testCluster) runPlugin(command, node, namespace, pod string) {
	env := map[string]string{
		"CNI_COMMAND": command, "CNI_CONTAINERID": pod, "CNI_ARGS": "K8S_POD_NAMESPACE=" + namespace + ";K8S_POD_UID=" + pod,
	}
	config := `{"prevResult": {"ips": [{"address": "` + addresses[pod] + `/24"}]}}`
	getenv := func(key string) string { return env[key] }
	c.await(func() error { // like the kubelet
		return RunPlugin(c.t.Context(), filepath.Join(c.dir, node+".sock"), getenv, strings.NewReader(config), io.Discard)
	})
}

// dial opens a connection that is written as FROM>TO[:PORT][/udp]. The default port is 80.
func (c *testCluster) dial(probe string) (conn net.Conn, err error) {
	network := "tcp4"
	if rest, ok := strings.CutSuffix(probe, "/udp"); ok {
		probe, network = rest, "udp4"
	}
	from, to, _ := strings.Cut(probe, ">")
	target := strings.Split(to+":80", ":")
	err = c.in(from, func() (err error) {
		conn, err = net.DialTimeout(network, net.JoinHostPort(addresses[target[0]], target[1]), dropTimeout)
		return err
	})
	return conn, err
}

func (c *testCluster) connects(probe string) bool {
	conn, err := c.dial(probe)
	if err != nil {
		return false
	}
	defer conn.Close()
	return !strings.HasSuffix(probe, "/udp") || echoes(conn)
}

func echoes(conn net.Conn) bool {
	deadlineErr := conn.SetDeadline(time.Now().Add(dropTimeout))
	_, writeErr := conn.Write([]byte{0})
	_, readErr := conn.Read([]byte{0})
	return errors.Join(deadlineErr, writeErr, readErr) == nil
}

// expect waits until all allowed probes and no denied probe succeed in the same round.
func (c *testCluster) expect(allowed, denied string) {
	c.t.Helper()
	want := strings.Fields(allowed)
	c.await(func() error {
		got := slices.Concat(want, strings.Fields(denied))
		var probes sync.WaitGroup
		for i, probe := range got {
			probes.Go(func() {
				if !c.connects(probe) {
					got[i] = ""
				}
			})
		}
		probes.Wait()
		if got = slices.DeleteFunc(got, func(probe string) bool { return probe == "" }); !slices.Equal(got, want) {
			return fmt.Errorf("connected: got %v, want %v; nodes: %s", got, want, c.api.List("nodes"))
		}
		return nil
	})
}

func (c *testCluster) await(condition func() error) {
	c.t.Helper()
	timeout, poll := time.After(30*time.Second), time.Tick(20*time.Millisecond)
	for err := condition(); err != nil; err = condition() {
		select {
		case <-timeout:
			c.t.Fatal(err)
		case <-poll:
		}
	}
}
