package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
)

const (
	requestInterval = 50 * time.Millisecond // pause between two requests of one client
	requestTimeout  = 30 * time.Second
	outage          = 8 * time.Second // longer than the tunnel takes to consider a peer unreachable
)

// flow is a test client that continuously sends requests, one after another.
type flow struct {
	name    string
	request func() (response, error)
	sent    atomic.Int64
}

func (p peer) flowTo(target string) *flow {
	return &flow{name: p.name + " to " + target, request: func() (response, error) {
		return p.fetch(target, requestTimeout)
	}}
}

func (c *company) flowTo(host string) *flow {
	return &flow{name: "the internet to " + host, request: func() (response, error) { return c.visit(host, "page") }}
}

// awaitFlows waits until each client has completed a request successfully.
func awaitFlows(t *testing.T, flows ...*flow) {
	t.Helper()
	for _, f := range flows {
		_, err := retry(t, "a response for "+f.name, f.request)
		noError(t, err)
	}
}

// awaitRequests waits until each running client has sent n more requests.
func awaitRequests(t *testing.T, n int64, flows []*flow) {
	t.Helper()
	var targets []int64
	for _, f := range flows {
		targets = append(targets, f.sent.Load()+n)
	}
	for i, f := range flows {
		await(t, "requests from "+f.name, func() bool { return f.sent.Load() >= targets[i] })
	}
}

// withoutFailures sends requests from the given clients before, during and after a disruption. It fails the test if any
// request fails.
func withoutFailures(t *testing.T, disruption string, flows []*flow, disrupt func()) {
	t.Helper()
	awaitFlows(t, flows...)
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	start := time.Now()
	for _, f := range flows {
		clients.Go(func() {
			var requests, failures int
			var slowest time.Duration
			for ; cluster.Pause(ctx, requestInterval) == nil; requests++ {
				sent := time.Now()
				if _, err := f.request(); err != nil {
					if failures++; failures <= 3 {
						t.Errorf("%s: request from %s failed at %s: %v",
							disruption, f.name, sent.Format(time.StampMilli), err)
					}
				}
				slowest = max(slowest, time.Since(sent))
				f.sent.Add(1)
			}
			t.Logf("%s: %s: %d of %d requests failed in %v; the slowest took %v", disruption, f.name, failures,
				requests, time.Since(start).Round(time.Second), slowest.Round(time.Millisecond))
		})
	}
	awaitRequests(t, 3, flows)
	disrupt()
	awaitRequests(t, 5, flows)
	cancel()
	clients.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

// No request fails during a rolling update behind ingress, although the instances do not handle SIGTERM.
func TestRollingUpdateBehindIngressLosesNoRequests_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	c := newCompany(t)
	web := peer{name: "web", container: true, port: 8080, fields: object{
		"instances":   2,
		"constraints": [][]string{{"hostname", "LIKE", "shop-."}, {"hostname", "GROUP_BY", "2"}},
		"expose":      []object{{"host": "shop.example.org", "port": "http"}},
	}}
	client := c.office.containerPeer()
	c.deploy("1", web, client)
	flows := []*flow{c.flowTo("shop.example.org"), c.flowTo("shop.example.org"), client.flowTo(web.shortName())}
	withoutFailures(t, "rolling update", flows, func() { c.deploy("2", web) })
	for _, f := range flows {
		if r, err := f.request(); err != nil || r.version != "2" {
			t.Errorf("after the update, %s got %+v, %v, want version 2", f.name, r, err)
		}
	}
}

// Traffic between directly connected nodes keeps flowing without the daemons and without a leader. It stops only when
// one of the nodes is removed from the cluster.
func TestSitesStayConnectedWithoutControlPlane_Long(t *testing.T) {
	t.Parallel()
	isolatetest.NeedRoot(t)
	upgraded := otherMuster(t)
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	c := newCompany(t)
	wire := c.tap()
	office, officeHost := c.office.containerPeer(), c.office.hostPeer()
	office.fields = object{"expose": []object{{"host": "office.example.org", "port": "http"}}}
	shop, shopHost := c.shopA.containerPeer(), c.shopA.hostPeer()
	cloud, relayed := c.cloud.containerPeer(), c.shopB.containerPeer()
	c.deploy("1", office, officeHost, shop, shopHost, cloud, relayed)
	ingress := c.flowTo("office.example.org")
	direct := []*flow{
		ingress,
		shop.flowTo(office.shortName()),
		shopHost.flowTo(cloud.names()[1]),
		cloud.flowTo(shopHost.names()[2]),
		officeHost.flowTo(shop.names()[3]),
	}
	all := append(slices.Clone(direct), relayed.flowTo(shop.shortName()), office.flowTo(relayed.shortName()))
	await(t, "direct paths between the sites that allow UDP", func() bool {
		awaitFlows(t, all...)
		return wire.direct(c.cloud, c.office) && wire.direct(c.cloud, c.shopA) && wire.direct(c.office, c.shopA)
	})

	withoutFailures(t, "kill -9 of every daemon", direct, func() {
		for _, l := range c.all {
			l.kill()
		}
		noError(t, cluster.Pause(t.Context(), outage))
		awaitRequests(t, 5, direct)
		c.settle()
	})
	awaitFlows(t, all...)

	withoutFailures(t, "loss of the quorum", direct, func() {
		for _, l := range []*location{c.cloud, c.office, c.shopB} {
			l.kill()
		}
		await(t, "the remaining node to have no leader", func() bool { return c.shopA.members().LeaderName() == "" })
		noError(t, cluster.Pause(t.Context(), outage))
		awaitRequests(t, 5, direct)
		c.settle()
	})

	withoutFailures(t, "rolling upgrade", direct, func() {
		for _, l := range c.all {
			c.upgrade(l, upgraded)
		}
	})
	awaitFlows(t, all...)

	for _, l := range c.all {
		l.kill()
	}
	c.cloud.reboot()
	awaitFlows(t, ingress)
	c.cloud.kill()
	c.shopA.reboot()
	c.shopA.awaitFromMachine(office)
	c.settle()
	awaitFlows(t, all...)

	// Kill the daemon first, so that the removed node keeps its keys, its network map and its tunnel.
	c.shopA.kill()
	awaitFlows(t, shop.flowTo(office.shortName()), shop.flowTo(cloud.shortName()))
	await(t, "the removal", func() bool {
		// The removal fails if an election is in progress.
		t.Log(c.cloud.runWithInput("", "node", "remove", "--force", c.shopA.name))
		m := c.cloud.members()
		isShop := func(n cluster.Member) bool { return n.Name == c.shopA.name }
		return m.LeaderName() != "" && !slices.ContainsFunc(m.Nodes, isShop)
	})
	for _, server := range []peer{office, cloud} {
		await(t, "the removed node to lose access to "+server.name, func() bool {
			_, err := shop.fetch(server.shortName(), 2*attemptTimeout)
			return err != nil
		})
	}
	if _, err := shop.reach(shopHost.shortName()); err != nil {
		t.Errorf("the removed node's own tasks and rules must still work for this test to be meaningful: %v", err)
	}
	awaitFlows(t, ingress, cloud.flowTo(office.shortName()))
}

// upgrade restarts a node with another binary, and waits until it has replaced its network processes.
func (c *company) upgrade(l *location, program string) {
	c.t.Helper()
	companions := func() []int { return append(l.pidsOf("muster-net"), l.pidsOf("muster-ingress")...) }
	old := companions()
	if len(old) == 0 {
		c.t.Fatalf("%s has no network processes", l.name)
	}
	l.stopDaemon()
	l.program = program
	c.settle()
	await(c.t, l.name+" to replace its network processes", func() bool {
		now := companions()
		isOld := func(pid int) bool { return slices.Contains(old, pid) }
		return len(now) == len(old) && !slices.ContainsFunc(now, isOld)
	})
}

// reboot simulates a power failure of a machine whose daemon is not running, and then starts the daemon.
func (l *location) reboot() {
	l.t.Helper()
	noError(l.t, l.PowerOff())
	l.boot()
	l.startDaemon(l.args...)
}

// awaitFromMachine waits until a process on the machine can resolve a service's name at the node's DNS server and reach
// the service. It does not use a task, so that it tests the network alone.
func (l *location) awaitFromMachine(server peer) {
	l.t.Helper()
	_, err := retry(l.t, l.name+" to reach "+server.name, func() (response, error) {
		vip, err := l.resolve(server.name + ".shop.muster.")
		if err != nil {
			return response{}, err
		}
		body, err := getBody(l.daemon.Dial, fmt.Sprintf("http://%s:%d/", vip, server.port), "")
		if err == nil && !strings.HasPrefix(body, server.id()+" ") {
			err = fmt.Errorf("unexpected response %q", body)
		}
		return response{}, err
	})
	noError(l.t, err)
}

// resolve queries the node's DNS server at the node's address in the cluster network.
func (l *location) resolve(name string) (netip.Addr, error) {
	var addresses []net.Addr
	err := l.Do(func() error {
		device, err := net.InterfaceByName("muster0")
		if err == nil {
			addresses, err = device.Addrs()
		}
		return err
	})
	if err != nil || len(addresses) == 0 {
		return netip.Addr{}, errors.Join(errors.New("the node has no address"), err)
	}
	server := net.JoinHostPort(addresses[0].(*net.IPNet).IP.String(), "53")
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return l.daemon.Dial(ctx, network, server)
	}}
	found, err := resolver.LookupNetIP(l.t.Context(), "ip4", name)
	if err != nil {
		return netip.Addr{}, err
	}
	return found[0].Unmap(), nil
}
