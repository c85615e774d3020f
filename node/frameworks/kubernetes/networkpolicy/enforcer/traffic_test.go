package enforcer

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi/kubeapitest"
	"muster/node/frameworks/kubernetes/networkpolicy"
)

func selectApp(app string) string { return `{"podSelector": {"matchLabels": {"app": "` + app + `"}}}` }

func TestIngressRules(t *testing.T) {
	c := startCluster(t)
	const everyone = "near>web far>web other>web task>web near>service far>service near>web/udp"
	c.expect(everyone, "")
	for _, test := range []struct{ rules, allowed, denied string }{
		{``, "web>near web>far/udp web>service node1>web task>near", everyone + " node2>web mesh>web"},
		{`{}`, everyone, ""},
		{`{"from": [` + selectApp("far") + `]}`, "far>web far>service", "near>web near>service other>service task>web"},
		{`{"from": [{"podSelector": {}}]}`, "near>web near>service far>web", "other>web task>web"},
		{`{"from": [{"namespaceSelector": {}}]}`, "near>web other>web", "task>web node2>web"},
		{
			`{"from": [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "x"}},
				"podSelector": {"matchExpressions": [{"key": "app", "operator": "NotIn", "values": ["far"]}]}}]}`,
			"near>web", "far>web other>web",
		},
		{
			`{"from": [{"ipBlock": {"cidr": "10.0.2.0/23", "except": ["10.0.2.2/32"]}}]}`,
			"task>web node2>web other>web", "far>web near>web",
		},
		{`{"from": [{"ipBlock": {"cidr": "::/0"}}, {"ipBlock": {"cidr": "10.0.0.0/8", "except": ["010.0.0.0/9"]}}]}`, "", everyone},
		{`{"ports": [{"protocol": "TCP", "port": 80, "endPort": 81}]}`, "far>web far>web:81", "far>web:53 far>web:82 far>web/udp"},
		{`{"ports": [{"protocol": "UDP"}, {"protocol": "SCTP", "port": 80}]}`, "far>web/udp", "far>web"},
		{`{"ports": [{"protocol": "TCP", "port": "web"}]}`, "far>web:81", "far>web far>web:81/udp"},
		{`{"ports": [{"protocol": "TCP", "port": "near"}]}`, "", "far>web:81"},
	} {
		c.api.Put("networkpolicies", policyJSON("p", "web", "Ingress", test.rules))
		c.expect(test.allowed, test.denied)
	}
	c.api.Delete("networkpolicies", "p")
	c.expect(everyone, "")
}

func TestEgressRules(t *testing.T) {
	c := startCluster(t)
	for _, test := range []struct{ rules, allowed, denied string }{
		{``, "web>far task>far/udp far>node2", "far>web far>service far>other far>task far>node1 far>node2:53 far>node2:53/udp"},
		{`{"to": [` + selectApp("web") + `]}`, "far>web far>service", "far>near far>other far>task"},
		{`{"to": [{"ipBlock": {"cidr": "10.0.3.0/24"}}]}`, "far>task", "far>web far>other"},
		{`{"ports": [{"protocol": "TCP", "port": "web"}]}`, "far>web:81 far>service:81", "far>web far>near:81"},
		{
			`{"to": [{"namespaceSelector": {}, "podSelector": {"matchLabels": {"k8s-app": "kube-dns"}}}]}`,
			"far>node2:53 far>node2:53/udp", "far>task:53/udp far>node1",
		},
	} {
		c.api.Put("networkpolicies", policyJSON("p", "far", "Egress", test.rules))
		c.expect(test.allowed, test.denied)
	}
}

func TestPoliciesAddUpAndBothDirectionsMustAllow(t *testing.T) {
	c := startCluster(t)
	c.api.Put("networkpolicies", policyJSON("a", "web", "Ingress", `{"ports": [{"protocol": "TCP", "port": 80}]}`))
	c.api.Put("networkpolicies", policyJSON("b", "web", "Ingress", `{"ports": [{"protocol": "TCP", "port": 81}]}`))
	c.api.Put("networkpolicies", policyJSON("c", "near", "Egress", `{"ports": [{"protocol": "TCP", "port": 81, "endPort": 82}]}`))
	c.expect("far>web far>web:81 near>web:81", "near>web near>web:82")
}

func TestRulesFollowLabels(t *testing.T) {
	c := startCluster(t)
	c.api.Put("networkpolicies", policyJSON("p", "web", "Ingress", `{"from": [`+selectApp("far")+`]}`))
	c.expect("far>web task>far", "task>web")
	c.api.Put("pods", podJSON("x", "far", "web"))
	c.expect("far>near", "far>web task>far")
}

func TestRulesOutlastOutagesAndDeletions(t *testing.T) {
	c := startCluster(t)
	c.api.Put("networkpolicies", policyJSON("p", "web", "Ingress", `{"from": [`+selectApp("far")+`]}`))
	c.expect("far>web", "near>web")
	c.api.Delete("pods", "web") // by force: it still runs
	c.api.Put("pods", podJSON("x", "near", "web"))
	c.expect("far>web", "task>near task>web")

	c.check(c.in("node1", table.Delete))
	for _, kind := range []string{"networkpolicies", "pods", "configmaps"} {
		c.api.SetMode(kind, kubeapitest.Down)
	}
	c.await(func() error {
		if nodes := c.api.List("nodes"); strings.Count(nodes, kubeapitest.ErrDown.Error()) < 2 {
			return errors.New("the outage is not reported: " + nodes)
		}
		return nil
	})
	c.expect("far>web", "task>web")
}

func TestNewPodDoesNotInheritConnections(t *testing.T) {
	c := startCluster(t)
	var conn net.Conn
	c.check(c.in("task", func() (err error) {
		conn, err = net.Dial("udp4", addresses["web"]+":80")
		return err
	}))
	defer conn.Close()
	c.check(conn.SetDeadline(time.Now().Add(time.Minute)))
	_, writeErr := conn.Write([]byte{0})
	_, readErr := conn.Read([]byte{0})
	c.check(errors.Join(writeErr, readErr))

	c.runPlugin("DEL", "node1", "x", "web")
	c.api.Put("networkpolicies", policyJSON("p", "web", "Ingress", ""))
	c.api.Put("pods", podJSON("x", "successor", "web"))
	c.runPlugin("ADD", "node1", "x", "successor")
	if echoes(conn) {
		t.Error("a connection to the previous pod reached the new pod")
	}
}

func TestPodCannotSendFromAnotherPodsAddress(t *testing.T) {
	c := startCluster(t)
	c.api.Put("networkpolicies", policyJSON("p", "web", "Ingress", `{"from": [`+selectApp("far")+`]}`))
	for range 3 { // on a busy machine, one probe can time out before the policy is in force
		c.expect("far>web near>node1", "near>web")
	}
	var server net.PacketConn
	c.check(c.in("web", func() (err error) {
		server, err = net.ListenPacket("udp4", ":90")
		return err
	}))
	defer server.Close()
	c.check(c.in("near", func() error { return addAddress("node1", addresses["far"]) }))
	for _, sender := range []string{"near", "far"} {
		c.check(c.in(sender, func() error {
			conn, err := net.ListenPacket("udp4", addresses["far"]+":0")
			if err != nil {
				return err
			}
			defer conn.Close()
			_, err = conn.WriteTo([]byte(sender), &net.UDPAddr{IP: net.ParseIP(addresses["web"]), Port: 90})
			return err
		}))
	}
	c.check(server.SetDeadline(time.Now().Add(time.Minute)))
	packet := make([]byte, 8)
	if n, _, err := server.ReadFrom(packet); err != nil || string(packet[:n]) != "far" {
		t.Errorf("the first packet came from %q: %v", packet[:n], err)
	}
}

func TestPodInNamespaceWithoutPoliciesDoesNotInheritConnections(t *testing.T) {
	c := startCluster(t)
	c.api.Put("networkpolicies", policyJSON("p", "near", "Ingress", `{"from": [`+selectApp("web")+`]}`))
	c.expect("web>near", "task>near")
	var conn net.Conn
	// On a busy machine, a probe can time out before any rules exist. The first rules may then lack the peers.
	c.await(func() (err error) {
		c.check(c.in("web", func() error {
			conn, err = net.Dial("udp4", addresses["near"]+":80")
			return err
		}))
		if echoes(conn) {
			return nil
		}
		return errors.Join(errors.New("web gets no response from near"), conn.Close())
	})
	defer conn.Close()

	c.runPlugin("DEL", "node1", "x", "web")
	c.api.Delete("pods", "web")
	c.api.Put("pods", podJSON("x", "far", "web"))
	c.expect("far>near", "web>near")
	c.runPlugin("ADD", "node1", "y", "successor")
	if echoes(conn) {
		t.Error("the new pod used a connection of the previous pod")
	}
}

// All policies share one transaction, so one that cannot be installed would block those of other namespaces.
func TestLargePolicyIsInstalled(t *testing.T) {
	c := startCluster(t)
	var rules strings.Builder
	for i := range 1500 {
		fmt.Fprintf(&rules, `{"from": [{"ipBlock": {"cidr": "10.9.%d.%d/32"}}], "ports": [{"protocol": "TCP"}]},`, i/256, i%256)
	}
	c.api.Put("networkpolicies", policyJSON("p", "web", "Ingress", rules.String()+`{"from": [`+selectApp("far")+`]}`))
	c.expect("far>web", "near>web")
}

func TestDeletedPeerOnAnotherNodeLosesItsConnections(t *testing.T) {
	c := startCluster(t)
	c.api.Put("networkpolicies", policyJSON("in", "web", "Ingress", `{"from": [`+selectApp("far")+`]}`))
	c.api.Put("networkpolicies", policyJSON("out", "near", "Egress", `{"to": [`+selectApp("far")+`]}`))
	// A reply that is under way during the deletion must not open a connection in the other direction.
	c.api.Put("networkpolicies", policyJSON("no-out", "web", "Egress", ""))
	c.api.Put("networkpolicies", policyJSON("no-in", "near", "Ingress", ""))
	c.expect("far>web near>far", "task>web near>task web>far far>near")
	conns := map[string]net.Conn{}
	for _, probe := range []string{"far>web/udp", "near>far/udp"} {
		c.await(func() (err error) {
			conns[probe], err = c.dial(probe)
			return err
		})
		defer conns[probe].Close()
	}
	awaitEchoes := func(want bool) {
		c.await(func() error {
			for probe, conn := range conns {
				if echoes(conn) != want {
					return fmt.Errorf("%s: want open=%v", probe, want)
				}
			}
			return nil
		})
	}
	awaitEchoes(true)
	c.api.Delete("pods", "far")
	awaitEchoes(false)
}

// The next pod with the peer's address could otherwise send "replies" to a pod that denies all ingress.
func TestDeletedPeerLosesConnectionsThatAnIPBlockAllowed(t *testing.T) {
	c := startCluster(t)
	c.api.Put("networkpolicies", policyJSON("out", "web", "Egress", `{"to": [{"ipBlock": {"cidr": "10.0.2.0/24"}}]}`))
	c.api.Put("networkpolicies", policyJSON("in", "web", "Ingress", ""))
	c.expect("web>far web>other", "web>task far>web")
	conns := map[string]net.Conn{}
	for _, peer := range []string{"far", "other"} {
		c.await(func() (err error) {
			conns[peer], err = c.dial("web>" + peer + "/udp")
			return err
		})
		defer conns[peer].Close()
	}
	awaitEcho := func(peer string, want bool) {
		c.await(func() error {
			if echoes(conns[peer]) != want {
				return fmt.Errorf("%s: want open=%v", peer, want)
			}
			return nil
		})
	}
	awaitEcho("far", true)
	awaitEcho("other", true)
	// From now on, only their conntrack entries admit the connections. The selector shows that peer sets have arrived.
	c.api.Put("networkpolicies", policyJSON("out", "web", "Egress", `{"to": [`+selectApp("near")+`]}`))
	c.expect("web>near", "web>far")
	c.api.Delete("pods", "far")
	awaitEcho("far", false)
	awaitEcho("other", true)
}

func TestMissingListOfPodsRevokesNoConnection(t *testing.T) {
	e, pod := New(Config{}), netip.MustParseAddrPort("10.0.1.2:0")
	e.installed = &networkpolicy.Ruleset{Ingress: networkpolicy.Filter{Isolated: map[netip.Addr][]int{pod.Addr(): nil}}}
	e.revokeDeletedPods([]netip.AddrPort{pod})
	if e.revokeDeletedPods(networkpolicy.AllPods(e.cfg.Address, nil)); len(e.revoked) > 0 {
		t.Errorf("revoked %v", e.revoked)
	}
}
