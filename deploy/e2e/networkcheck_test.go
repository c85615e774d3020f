package e2e

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/google/nftables"

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
)

type exitStatus int

const (
	succeeds exitStatus = iota
	fails
	anyExit // any exit code; for doctor, whose result also depends on the test machine
)

// awaitOutput repeats a command until its output contains all the given texts and its exit status is as expected.
func (l *location) awaitOutput(command string, want exitStatus, texts ...string) {
	l.t.Helper()
	var out []byte
	var err error
	timeout := cluster.Await(l.t.Context(), "the output of muster "+command, func() bool {
		out, err = l.tryLocal(strings.Fields(command)...)
		words := strings.Join(strings.Fields(string(out)), " ") // collapse the padding between table columns
		lacks := func(text string) bool { return !strings.Contains(words, text) }
		return (want == anyExit || (err != nil) == (want == fails)) && !slices.ContainsFunc(texts, lacks)
	})
	if timeout != nil {
		l.t.Fatalf("%v: want %q, got error %v and output:\n%s", timeout, texts, err, out)
	}
}

func TestNetworkCommandsExplainPathsAndFaults_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	c := newCompany(t)
	web := c.shopA.containerPeer()
	db := peer{name: "db", at: c.shopB, container: true, port: 5432, fields: object{"allowFrom": []string{web.id()}}}
	c.deploy("1", web, db)

	// Run the commands on the office node. They concern other nodes, so every request has to be forwarded.
	ask := c.office.awaitOutput
	ask("network check cloud shop-a", succeeds, "path ok direct, to 198.18.0.3:", "packet ok")
	ask("network check cloud shop-b", succeeds, "path warning relayed", "packet ok")
	ask("network", succeeds, "traffic to shop-b is relayed")
	ask("network cloud", succeeds, "direct 198.18.0.3:", "relayed", "ingress listening on 80 443")
	ask("network services /shop/db", succeeds, "db.shop.muster", "5432 1/1 /shop/shop-a-box", "shop-b ready")
	ask("service show /shop/db", succeeds, "dns db.shop.muster")
	ask("__complete network check cloud db", succeeds, "db.shop.muster")

	ask("network check cloud /shop/shop-a-box", succeeds, "name ok", "connect ok")
	ask("network check cloud /shop/shop-a-box:9", fails, "packet ok", "connect failed", "connection refused")
	ask("network check cloud /shop/db", fails, "allowFrom failed")
	ask("network check /shop/shop-a-box /shop/db", succeeds, "allowFrom ok", "packet ok")
	ask("network check cloud /shop/none -o json", fails, `"failed": "name"`)

	b := openBrowser(t, 1280, 800)
	page := c.office.forwardAPI(t)
	noError(t, b.Open(page))
	noError(t, b.Click("Network"))
	noError(t, b.WaitForText("4 nodes at 4 sites", "db.shop.muster"))
	noError(t, b.Click("cloud"))
	noError(t, b.WaitForText("Network of cloud", "relayed", "198.18.0.3:"))

	noError(t, c.shopA.Do(dropForwardedPackets))
	ask("network check cloud /shop/shop-a-box", fails, "firewall warning shop-a:", "connect failed")

	c.shopB.stopDaemon()
	c.shopB.startDaemon("--cluster-network", "off")
	ask = c.cloud.awaitOutput // the cloud node reaches the restarted daemon without a relay
	ask("network check cloud shop-b", fails, "shop-b is outside the cluster network: cluster_network is off")
	ask("doctor", anyExit, "shop-b: outside the cluster network", "shop-a: a firewall drops")
}

// dropForwardedPackets installs a firewall policy that drops forwarded packets, as Docker does.
func dropForwardedPackets() error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	conn.AddChain(&nftables.Chain{
		Table: conn.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: "filter"}), Name: "FORWARD",
		Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookForward, Priority: nftables.ChainPriorityFilter,
		Policy: new(nftables.ChainPolicyDrop),
	})
	return conn.Flush()
}

// forwardAPI forwards a port in the test's network namespace to the machine's API, and returns the URL of that port.
func (l *location) forwardAPI(t *testing.T) string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "127.0.0.1:5050"})
	proxy.Transport = &http.Transport{DialContext: l.daemon.Dial, DisableKeepAlives: true}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return server.URL
}
