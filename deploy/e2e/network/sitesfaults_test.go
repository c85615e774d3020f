package network

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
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

func ingressFlowTo(c *e2e.Company, host string) *flow {
	return &flow{name: "the internet to " + host, request: func() (response, error) { return visitIngress(c, host, "page") }}
}

// awaitFlows waits until each client has completed a request successfully.
func awaitFlows(t *testing.T, flows ...*flow) {
	t.Helper()
	for _, f := range flows {
		_, err := e2e.Retry(t, "a response for "+f.name, f.request)
		e2e.NoError(t, err)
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
		e2e.Await(t, "requests from "+f.name, func() bool { return f.sent.Load() >= targets[i] })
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
			for ; testbed.Pause(ctx, requestInterval) == nil; requests++ {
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
	if e2e.RerunIsolated(t) {
		return
	}
	c := e2e.StartCompany(t)
	web := peer{name: "web", container: true, port: 8080, fields: e2e.Object{
		"instances":   2,
		"constraints": [][]string{{"hostname", "LIKE", "shop-."}, {"hostname", "GROUP_BY", "2"}},
		"expose":      []e2e.Object{{"host": "shop.example.org", "port": "http"}},
	}}
	client := containerPeer(c.Office)
	deployPeers(c, "1", web, client)
	flows := []*flow{ingressFlowTo(c, "shop.example.org"), ingressFlowTo(c, "shop.example.org"), client.flowTo(web.shortName())}
	withoutFailures(t, "rolling update", flows, func() { deployPeers(c, "2", web) })
	for _, f := range flows {
		if r, err := f.request(); err != nil || r.version != "2" {
			t.Errorf("after the update, %s got %+v, %v, want version 2", f.name, r, err)
		}
	}
}

// Traffic between directly connected nodes keeps flowing without the daemons and without a leader. It stops only when
// one of the nodes is removed from the cluster.
func TestSitesStayConnectedWithoutControlPlane_Long(t *testing.T) {
	isolatetest.NeedRoot(t)
	upgraded := e2e.OtherBinary(t)
	if e2e.RerunIsolated(t) {
		return
	}
	c := e2e.StartCompany(t)
	wire := startWiretap(c)
	office, officeHost := containerPeer(c.Office), hostPeer(c.Office)
	office.fields = e2e.Object{"expose": []e2e.Object{{"host": "office.example.org", "port": "http"}}}
	shop, shopHost := containerPeer(c.ShopA), hostPeer(c.ShopA)
	cloud, relayed := containerPeer(c.Cloud), containerPeer(c.ShopB)
	deployPeers(c, "1", office, officeHost, shop, shopHost, cloud, relayed)
	ingress := ingressFlowTo(c, "office.example.org")
	direct := []*flow{
		ingress,
		shop.flowTo(office.shortName()),
		shopHost.flowTo(cloud.names()[1]),
		cloud.flowTo(shopHost.names()[2]),
		officeHost.flowTo(shop.names()[3]),
	}
	all := append(slices.Clone(direct), relayed.flowTo(shop.shortName()), office.flowTo(relayed.shortName()))
	e2e.Await(t, "direct paths between the sites that allow UDP", func() bool {
		awaitFlows(t, all...)
		return wire.direct(c.Cloud, c.Office) && wire.direct(c.Cloud, c.ShopA) && wire.direct(c.Office, c.ShopA)
	})

	withoutFailures(t, "kill -9 of every daemon", direct, func() {
		for _, l := range c.All {
			l.Node.Kill()
		}
		e2e.NoError(t, testbed.Pause(t.Context(), outage))
		awaitRequests(t, 5, direct)
		c.AwaitLeader()
	})
	awaitFlows(t, all...)

	withoutFailures(t, "loss of the quorum", direct, func() {
		for _, l := range []*e2e.Site{c.Cloud, c.Office, c.ShopB} {
			l.Node.Kill()
		}
		e2e.Await(t, "the remaining node to have no leader", func() bool { return c.ShopA.Members().LeaderName() == "" })
		e2e.NoError(t, testbed.Pause(t.Context(), outage))
		awaitRequests(t, 5, direct)
		c.AwaitLeader()
	})

	withoutFailures(t, "rolling upgrade", direct, func() {
		for _, l := range c.All {
			upgradeDaemons(c, l, upgraded)
		}
	})
	awaitFlows(t, all...)

	for _, l := range c.All {
		l.Node.Kill()
	}
	c.Cloud.Reboot()
	awaitFlows(t, ingress)
	c.Cloud.Node.Kill()
	c.ShopA.Reboot()
	awaitFromMachine(c.ShopA, office)
	c.AwaitLeader()
	awaitFlows(t, all...)

	// Kill the daemon first, so that the removed node keeps its keys, its network map and its tunnel.
	c.ShopA.Node.Kill()
	awaitFlows(t, shop.flowTo(office.shortName()), shop.flowTo(cloud.shortName()))
	e2e.Await(t, "the removal", func() bool {
		// The removal fails if an election is in progress.
		t.Log(c.Cloud.RunWithInput("", "node", "rm", "--force", c.ShopA.Name))
		m := c.Cloud.Members()
		isShop := func(n testbed.Member) bool { return n.Name == c.ShopA.Name }
		return m.LeaderName() != "" && !slices.ContainsFunc(m.Nodes, isShop)
	})
	for _, server := range []peer{office, cloud} {
		e2e.Await(t, "the removed node to lose access to "+server.name, func() bool {
			_, err := shop.fetch(server.shortName(), 2*e2e.AttemptTimeout)
			return err != nil
		})
	}
	if _, err := shop.reach(shopHost.shortName()); err != nil {
		t.Errorf("the removed node's own tasks and rules must still work for this test to be meaningful: %v", err)
	}
	awaitFlows(t, ingress, cloud.flowTo(office.shortName()))
}

// upgradeDaemons restarts a node with another binary, and waits until it has replaced its network processes.
func upgradeDaemons(c *e2e.Company, l *e2e.Site, program string) {
	c.T.Helper()
	companions := func() []int { return append(l.PIDsOf("muster-net"), l.PIDsOf("muster-ingress")...) }
	old := companions()
	if len(old) == 0 {
		c.T.Fatalf("%s has no network processes", l.Name)
	}
	l.StopDaemon()
	l.Node.Muster = program
	c.AwaitLeader()
	e2e.Await(c.T, l.Name+" to replace its network processes", func() bool {
		now := companions()
		isOld := func(pid int) bool { return slices.Contains(old, pid) }
		return len(now) == len(old) && !slices.ContainsFunc(now, isOld)
	})
}

// awaitFromMachine waits until a process on the machine can resolve a service's name at the node's DNS server and reach
// the service. It does not use a task, so that it tests the network alone.
func awaitFromMachine(l *e2e.Site, server peer) {
	l.T.Helper()
	_, err := e2e.Retry(l.T, l.Name+" to reach "+server.name, func() (response, error) {
		vip, err := l.Resolve(server.name + ".shop.muster.")
		if err != nil {
			return response{}, err
		}
		body, err := e2e.GetBody(l.Node.Dial, fmt.Sprintf("http://%s:%d/", vip, server.port), "")
		if err == nil && !strings.HasPrefix(body, server.id()+" ") {
			err = fmt.Errorf("unexpected response %q", body)
		}
		return response{}, err
	})
	e2e.NoError(l.T, err)
}
